// Package claim decides how much temporary memory a request gets. Its functions depend only on the facts that they receive.
package claim
