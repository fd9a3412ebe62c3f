// Package delaynet runs servers in network namespaces and delays the packets between them. It needs
// Linux and root. A nil *Network leaves the servers on loopback.
package delaynet
