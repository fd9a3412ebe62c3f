package datadir

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// The lineage file holds the WAL's lineage in hexadecimal. syncedMark follows it while everything
// written to the WAL is known to be fsynced.
const (
	lineageFile = "lineage"
	syncedMark  = " synced"
)

// ReadLineage returns the lineage of the WAL in the directory walPath, and whether the WAL was
// marked as fully fsynced. The lineage is 0 if the file is malformed.
func ReadLineage(walPath string) (lineage uint64, synced bool, err error) {
	mark, err := os.ReadFile(filepath.Join(walPath, lineageFile))
	if err != nil {
		return 0, false, err
	}
	text, synced := strings.CutSuffix(strings.TrimSpace(string(mark)), syncedMark)
	lineage, _ = strconv.ParseUint(text, 16, 64) //nolint:errcheck // 0 matches no node
	return lineage, synced, nil
}

// WriteLineage atomically replaces the file that ReadLineage reads.
func WriteLineage(walPath string, lineage uint64, synced bool) error {
	text := strconv.FormatUint(lineage, 16)
	if synced {
		text += syncedMark
	}
	return WriteFile(filepath.Join(walPath, lineageFile), []byte(text))
}
