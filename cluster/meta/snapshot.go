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
		return 0, fmt.Errorf("cannot encode the cluster metadata: %w", err)
	}
	n, err := w.Write(b)
	return int64(n), err
}

// Read reads what WriteTo wrote.
func Read(r io.Reader) (*State, error) {
	s := New()
	if err := json.NewDecoder(r).Decode(s); err != nil {
		return nil, fmt.Errorf("cannot decode the cluster metadata: %w", err)
	}
	if s.Format != snapshotFormat {
		return nil, fmt.Errorf("the cluster metadata has format version %d, but this release reads only version %d; run the release that wrote it", s.Format, snapshotFormat)
	}
	if s.Nodes == nil || s.Gone == nil || s.Settings == nil || s.Users == nil || s.Functions == nil {
		return nil, fmt.Errorf("the cluster metadata is corrupt: a required section is missing")
	}
	for id, n := range s.Nodes {
		if n == nil {
			return nil, fmt.Errorf("the cluster metadata is corrupt: the entry for node %s is empty", id)
		}
	}
	for p, part := range s.Partitions {
		if part == nil {
			return nil, fmt.Errorf("the cluster metadata is corrupt: partition %d is missing", p)
		}
	}
	return s, nil
}
