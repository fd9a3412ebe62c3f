package cluster

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/syncdir"
)

// identity is what a node keeps in its dir to be the same one again.
type identity struct {
	Node        NodeID `json:"node"`
	Disk        string `json:"disk"`                 // random: this dir
	Incarnation uint64 `json:"incarnation"`          // of the last start
	Cluster     string `json:"cluster"`              // id of the cluster that it belongs to, "" before
	Name        string `json:"name"`                 // of that cluster
	Partitions  int    `json:"partitions"`           // of that cluster
	Lineage     uint64 `json:"lineage"`              // since when the partitions' data is kept without a gap; 0: it is not
	Boot        string `json:"boot"`                 // of the machine, at the last start
	Founder     bool   `json:"founder"`              // it begins that cluster and is not done yet
	Promised    bool   `json:"promised"`             // its meta replica was open: a dir without it is another disk
	Opened      uint64 `json:"opened"`               // incarnation that the files beside this one were opened by last; 0: an older release did
	Aside       uint64 `json:"aside"`                // lineage of a log that was moved aside since it cannot be read whole; 0: none
	Secret      string `json:"secret,omitempty"`     // that the cluster's connections prove, by ID; "": none yet
	OwnSecret   string `json:"own_secret,omitempty"` // the text of the secret that the cluster made itself; "": none

	dir   string // "" keeps nothing
	keys  *atrest.Ring
	keyID string   // that the file is encrypted with
	last  uint64   // incarnation of the last start; 0: this is the first
	lost  bool     // a node has lived in dir, and it is not known which: this one founds nothing
	moved []string // files of the metadata that were moved aside; not needed once this node is a member
}

const identityFile = "node.json"

// storedIdentity is the form of the file, in which the secret may be encrypted. Fields that are
// not in the file belong to other goroutines, so that an identity is never copied.
type storedIdentity struct {
	*identity
	OwnSecret string `json:"own_secret,omitempty"`
	Sealed    []byte `json:"sealed_secret,omitempty"`
}

// loadIdentity reads the dir's identity, or mints one, and begins a new
// incarnation: larger than all before, so that a newer one is known as such.
func loadIdentity(dir string, id NodeID, keys *atrest.Ring, log *slog.Logger) (*identity, error) {
	me := &identity{dir: dir, keys: keys}
	if dir != "" {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("cluster: %w", err)
		}
		if err := me.load(log); err != nil {
			return nil, err
		}
	}
	switch {
	case me.Node == "" && id == "":
		me.Node = "n" + randomHex(5)
	case me.Node == "":
		me.Node = id
	case id != "" && id != me.Node:
		return nil, fmt.Errorf("cluster: dir %s belongs to node %s, not to %s: omit --node-id, or give this node its own --dir", dir, me.Node, id)
	}
	if strings.ContainsAny(me.Node, "#/ \x00") {
		return nil, fmt.Errorf("cluster: node id %q must not contain '#', '/' or spaces; choose another --node-id", me.Node)
	}
	if me.Disk == "" {
		me.Disk = randomHex(8)
	}
	me.Incarnation = max(me.Incarnation+1, uint64(time.Now().UnixMilli())<<12|randomUint64()&0xfff)
	return me, me.save()
}

// save writes the identity so that a crash leaves the old or the new one.
func (me *identity) save() error {
	if me.dir == "" {
		return nil
	}
	file := storedIdentity{identity: me, OwnSecret: me.OwnSecret}
	if me.keyID = me.keys.Keys().ID(); me.keyID != "" && me.OwnSecret != "" {
		file.OwnSecret, file.Sealed = "", me.keys.Encrypt([]byte(me.OwnSecret))
	}
	b, err := json.MarshalIndent(&file, "", "  ")
	if err != nil {
		return fmt.Errorf("cluster: identity: %w", err)
	}
	return writeFile(filepath.Join(me.dir, identityFile), b)
}

// renew writes the file again if the secret in it is not encrypted as it should be.
func (me *identity) renew() error {
	if me.OwnSecret == "" || me.keyID == me.keys.Keys().ID() {
		return nil
	}
	return me.save()
}

// read reads the file; known: it tells who the node is.
func (me *identity) read() (known bool, err error) {
	path := filepath.Join(me.dir, identityFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return false, fmt.Errorf("cluster: identity: %w", err)
	}
	file := storedIdentity{identity: me}
	if json.Unmarshal(b, &file) != nil || me.Node == "" {
		return false, nil
	}
	if me.OwnSecret = file.OwnSecret; file.Sealed == nil {
		return true, nil
	}
	in, err := me.keys.NewReader(bytes.NewReader(file.Sealed), path)
	if err != nil {
		return false, fmt.Errorf("cluster: identity: %w", err)
	}
	text, err := io.ReadAll(in)
	me.OwnSecret = string(text)
	return err == nil, nil
}

func writeFile(path string, b []byte) error {
	f, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	defer os.Remove(f.Name()) //nolint:errcheck // gone already when all went well
	_, err = f.Write(b)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	return syncDir(filepath.Dir(path))
}

func syncDir(dir string) error {
	if err := syncdir.Sync(dir); err != nil {
		return fmt.Errorf("cluster: %w", err)
	}
	return nil
}

func randomHex(bytes int) string {
	b := make([]byte, bytes)
	rand.Read(b) //nolint:errcheck // never fails
	return hex.EncodeToString(b)
}

func randomUint64() uint64 {
	var b [8]byte
	rand.Read(b[:]) //nolint:errcheck // never fails
	return binary.LittleEndian.Uint64(b[:])
}
