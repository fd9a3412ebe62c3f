package group

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// A suspended replica is stored in checksummed frames (frame.go). Integers are little endian.
//
//	suspendedPrefix | suspendedHead as JSON
//	entryPrefix | data | extensions           for each log entry
//	the machine's snapshot                    if the replica has machine state
const suspendedVersion = 1

type suspendedPrefix struct {
	Version   uint8
	HeadBytes uint32
}

type entryPrefix struct {
	Index, Term               uint64
	Type                      raft.LogType
	DataBytes, ExtensionBytes uint64
}

// Save writes a state that Suspend returned, and the contents of the replica's machine.
// It returns ErrBroken if the replica has no valid state. Other failures can be retried.
func (s *Suspended) Save(w io.Writer) (err error) {
	file := suspendedFile{state: s}
	if s.head.hasMachineState() {
		if file.machine, err = s.group.opts.Machine.Snapshot(); err == nil {
			defer file.Close()
		}
	}
	if s.group.broken.Load() { // taking the snapshot can also break the replica
		return ErrBroken
	}
	if err != nil {
		return err
	}
	return writeFramed(w, file)
}

// suspendedFile is a Snapshot that puts the Raft state before the machine's.
type suspendedFile struct {
	state   *Suspended
	machine Snapshot // may be nil
}

func (f suspendedFile) WriteTo(w io.Writer) (written int64, err error) {
	head, err := json.Marshal(&f.state.head)
	write := func(fields ...any) {
		for _, field := range fields {
			if err == nil {
				err = binary.Write(w, binary.LittleEndian, field)
				written += int64(binary.Size(field))
			}
		}
	}
	write(suspendedPrefix{suspendedVersion, uint32(len(head))}, head)
	for _, e := range f.state.entries {
		write(entryPrefix{e.Index, e.Term, e.Type, uint64(len(e.Data)), uint64(len(e.Extensions))}, e.Data, e.Extensions)
	}
	if err != nil || f.machine == nil {
		return written, err
	}
	n, err := f.machine.WriteTo(w)
	return written + n, err
}

func (f suspendedFile) Close() {
	if f.machine != nil {
		f.machine.Close()
	}
}

// VerifySuspended checks that r holds the complete, uncorrupted output of Suspended.Save.
func VerifySuspended(r io.Reader) error {
	return readFramed(r, func(io.Reader) error { return nil })
}

// ReadSuspended reads the output of Suspended.Save and restores m from it. It trusts the lengths
// in its input, so call VerifySuspended first.
func ReadSuspended(r io.Reader, m Machine) (*Suspended, error) {
	s := &Suspended{}
	err := readFramed(r, func(r io.Reader) error {
		if err := s.readRaftState(r); err != nil || !s.head.hasMachineState() {
			return err
		}
		return m.Restore(r)
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Suspended) readRaftState(r io.Reader) error {
	var prefix suspendedPrefix
	if err := binary.Read(r, binary.LittleEndian, &prefix); err != nil {
		return err
	}
	if prefix.Version != suspendedVersion {
		return fmt.Errorf("the file has format version %d, but this release reads only version %d", prefix.Version, suspendedVersion)
	}
	head := make([]byte, prefix.HeadBytes)
	_, err := io.ReadFull(r, head)
	if err := errors.Join(err, json.Unmarshal(head, &s.head)); err != nil {
		return err
	}
	for range s.head.Entries {
		var e entryPrefix
		if err := binary.Read(r, binary.LittleEndian, &e); err != nil {
			return err
		}
		b := make([]byte, e.DataBytes+e.ExtensionBytes)
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		s.entries = append(s.entries, &raft.Log{Index: e.Index, Term: e.Term, Type: e.Type, Data: b[:e.DataBytes:e.DataBytes], Extensions: b[e.DataBytes:]})
	}
	return nil
}
