// Package watch checks this node's health, clock and disk, and exchanges the results with its peers. From them it
// derives the node's candidacy: whether it should lead.
//
// It opens no replicas. Hooks passes its decisions to them.
package watch
