// Package batch runs the work that the log orders as one unit: transactions, scripts, the steps of a pipeline,
// commands with keys in several partitions, and packed deletions.
//
// Each connection has a [Caller], which says for whom the work runs, and a [Runner], which owns its [Transaction].
// Every kind of work reaches the log through Runner.submit. If the keys are led elsewhere, the log forwards the form
// in forward.go, and a Runner on the leader continues with [Runner.Receive].
//
// Package session decides when and on which goroutine a batch runs. It implements [Session] and [Node].
package batch
