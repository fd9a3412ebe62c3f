package sim

// Process intercepts the goroutines of one simulated node. It has an effect only if Seeded is true.
type Process interface {
	// Wake is called when a goroutine stops waiting. It suspends the goroutine by calling time.Sleep,
	// and must not allocate or block in any other way.
	Wake()

	// DiskOp is called before an os.File is written ("append" for Write, "write" for WriteAt) or
	// fsynced ("sync"). It may block. If it returns an error, the operation fails with that error.
	DiskOp(op, path string) error
}
