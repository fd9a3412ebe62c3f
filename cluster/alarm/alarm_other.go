//go:build !linux || seeded

package alarm

import (
	"os"
	"time"
)

func open() *os.File { return nil }

func set(*os.File, time.Duration) {}
