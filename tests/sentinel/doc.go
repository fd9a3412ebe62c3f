// Package sentinel tests the Sentinel port at the protocol level. Package applications tests it with real clients.
package sentinel
