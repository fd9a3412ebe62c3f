// Package commands checks the replies of commands. It runs the scripts in this directory against the
// engine, a server, clusters and a real Redis, and compares random command histories and ACL rules
// with Redis. Package script describes the format of the scripts.
package commands
