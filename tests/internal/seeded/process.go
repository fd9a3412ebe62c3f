package main

// processEdits let a simulation treat a set of goroutines as an operating system process, which can be
// suspended and whose disk can block or fail. See sim.Process.
var processEdits = []edit{
	{"runtime/runtime2.go", "\tvalgrindStackID uintptr\n", "\tvalgrindStackID uintptr\n\n\tprocess Process\n"},
	{"runtime/rand.go", "// mrandinit initializes", `// Process intercepts the goroutines that belong to it.
type Process interface {
	Wake()
	DiskOp(op, path string) error
}

// CurrentProcess returns the process of the calling goroutine, or nil.
func CurrentProcess() Process { return getg().process }

// SetProcess moves the calling goroutine to a process.
func SetProcess(p Process) { getg().process = p }

// mrandinit initializes`},
	// Goroutines and timer functions inherit the process.
	{"runtime/proc.go", "\tnewg.gopc = callerpc\n", "\tnewg.gopc = callerpc\n\tif newg.process = callergp.process; isSystemGoroutine(newg, false) {\n\t\tnewg.process = nil\n\t}\n"},
	{"time/sleep.go", "\t\"unsafe\"\n", "\t\"runtime\"\n\t\"unsafe\"\n"},
	{"time/sleep.go", "\treturn newTimer(when(d), 0, goFunc, f, nil)\n", `	if p, run := runtime.CurrentProcess(), f; p != nil {
		f = func() {
			runtime.SetProcess(p)
			p.Wake()
			run()
		}
	}
	return newTimer(when(d), 0, goFunc, f, nil)
`},
	// The process can delay a goroutine that stops waiting. Wake may sleep, but must not allocate or wait in any other way.
	{"runtime/proc.go", "\tmcall(park_m)\n", `	mcall(park_m)
	if p := gp.process; p != nil && reason.isIdleInSynctest() {
		if gp.timer == nil {
			// A garbage collection that time.Sleep's allocation starts would overwrite gp.param.
			mp := acquirem()
			gp.timer = &timer{isFake: true}
			gp.timer.init(goroutineReady, gp)
			releasem(mp)
		}
		gp.process = nil
		p.Wake()
		gp.process = p
	}
`},
	// Virtual time advances while goroutines wait for a mutex, because its holder may be waiting for the disk.
	{"runtime/runtime2.go", "\twaitReasonSynctestSelect:        true,\n", `	waitReasonSynctestSelect: true,
	waitReasonSyncMutexLock: true,
	waitReasonSyncRWMutexLock: true,
	waitReasonSyncRWMutexRLock: true,
`},
	diskOp("os/file.go", "func (f *File) Write(b []byte) (n int, err error) {\n", "append", "0, "),
	diskOp("os/file.go", "func (f *File) WriteAt(b []byte, off int64) (n int, err error) {\n", "write", "0, "),
	diskOp("os/file_posix.go", "func (f *File) Sync() error {\n", "sync", ""),
}

// diskOp makes a method of os.File call Process.DiskOp first. Its results before the error are zeros.
func diskOp(file, signature, op, zeros string) edit {
	return edit{file, signature, signature + `	if p := runtime.CurrentProcess(); p != nil && f != nil && f != Stdout && f != Stderr {
		if err := p.DiskOp("` + op + `", f.name); err != nil {
			return ` + zeros + `f.wrapErr("write", err)
		}
	}
`}
}
