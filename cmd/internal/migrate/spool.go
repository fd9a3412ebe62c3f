package migrate

import (
	"bufio"
	"fmt"
	"io"
	"os"
)

// spool is a list of keys in a temporary file.
type spool struct {
	file *os.File
	out  *bufio.Writer // keeps its first error for drain
}

func newSpool() (*spool, error) {
	file, err := os.CreateTemp("", "cached-migrate-")
	if err != nil {
		return nil, permanent("cannot create a temporary file: %w. Set TMPDIR to a writable directory", err)
	}
	os.Remove(file.Name()) // so that a killed process leaves nothing behind; close retries for Windows
	return &spool{file, bufio.NewWriter(file)}, nil
}

func (s *spool) add(k dbKey) { fmt.Fprintf(s.out, "%d %d\n%s", k.db, len(k.name), k.name) }

func (s *spool) close() {
	s.file.Close()
	os.Remove(s.file.Name())
}

// drain passes the keys to visit, in pages without duplicates, and closes the spool.
func (s *spool) drain(visit func(db int, keys []string) error) error {
	defer s.close()
	if err := s.out.Flush(); err != nil {
		return fmt.Errorf("cannot write a temporary file: %w. Check the free space in TMPDIR", err)
	}
	in := bufio.NewReader(io.NewSectionReader(s.file, 0, 1<<62))
	for {
		page, err := readPage(in)
		if err != nil || len(page) == 0 {
			return err
		}
		if err := byDatabase(page, visit); err != nil {
			return err
		}
	}
}

func readPage(in *bufio.Reader) (page []dbKey, err error) {
	const size = 4 * pageKeys
	seen := map[dbKey]bool{}
	for len(page) < size {
		if _, err := in.Peek(1); err == io.EOF {
			break
		}
		var db, length int
		if _, err := fmt.Fscanf(in, "%d %d\n", &db, &length); err != nil {
			return nil, fmt.Errorf("cannot read a temporary file: %w", err)
		}
		name := make([]byte, length)
		if _, err := io.ReadFull(in, name); err != nil {
			return nil, fmt.Errorf("cannot read a temporary file: %w", err)
		}
		if k := (dbKey{db, string(name)}); !seen[k] {
			seen[k], page = true, append(page, k)
		}
	}
	return page, nil
}

// byDatabase calls visit once for each database that occurs in keys.
func byDatabase(keys []dbKey, visit func(db int, keys []string) error) error {
	names := map[int][]string{}
	for _, k := range keys {
		names[k.db] = append(names[k.db], k.name)
	}
	for db, list := range names { // order: the databases are independent
		if err := visit(db, list); err != nil {
			return err
		}
	}
	return nil
}
