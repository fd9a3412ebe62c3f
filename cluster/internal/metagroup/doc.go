// Package metagroup owns this node's replica of the metadata group: the Raft group, its files, the current meta.State
// and its subscribers. It forwards proposals to the group's leader.
//
// Package meta defines the state and the commands. Package control decides who votes.
package metagroup
