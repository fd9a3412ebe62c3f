// Package scatter splits commands such as MGET, KEYS and SCAN by partition, and joins their replies.
// It sends nothing, so plain commands and transactions can both use it.
package scatter
