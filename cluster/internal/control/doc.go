// Package control changes where replicas, leaders and keys are. The Controller owns the reports of all nodes while this
// node leads the metadata group, and carries out the steps that package placement plans. The Coordinator runs splits
// and changes of the colocation rules, and Gathering requests a common leader for transactions.
//
// It holds no essential state: a new controller starts from the metadata and fresh reports.
package control
