// Package route takes commands to the leaders of their partitions. It batches, numbers, forwards and retries them,
// and joins their replies. It does not know how a replica executes.
package route
