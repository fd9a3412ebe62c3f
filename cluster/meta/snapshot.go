package meta

import (
	"encoding/json"
	"fmt"
	"io"
)

// WriteTo writes the state: equal states give equal bytes.
func (s *State) WriteTo(w io.Writer) (int64, error) {
	b, err := json.Marshal(s)
	if err != nil {
		return 0, fmt.Errorf("cluster metadata: %w", err)
	}
	n, err := w.Write(b)
	return int64(n), err
}

// Read reads what WriteTo wrote.
func Read(r io.Reader) (*State, error) {
	s := New()
	if err := json.NewDecoder(r).Decode(s); err != nil {
		return nil, fmt.Errorf("cluster metadata: cannot decode the snapshot: %w", err)
	}
	if s.Format != snapshotFormat {
		return nil, fmt.Errorf("cluster metadata: the snapshot has format %d, but this binary supports format %d; use the release that wrote the snapshot", s.Format, snapshotFormat)
	}
	if s.Nodes == nil || s.Gone == nil || s.Settings == nil || s.Users == nil || s.Functions == nil {
		return nil, fmt.Errorf("cluster metadata: the snapshot is incomplete")
	}
	for id, n := range s.Nodes {
		if n == nil {
			return nil, fmt.Errorf("cluster metadata: the snapshot has an empty entry for node %s", id)
		}
	}
	for p, part := range s.Partitions {
		if part == nil {
			return nil, fmt.Errorf("cluster metadata: the snapshot is missing partition %d", p)
		}
	}
	return s, nil
}
