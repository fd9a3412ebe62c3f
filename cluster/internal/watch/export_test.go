package watch

const ClockPeriod = clockPeriod

const WatchDiskEvery = watchDiskEvery

const ProbeDiskEvery = probeDiskEvery

const DiskErrorAfter = diskErrorAfter
