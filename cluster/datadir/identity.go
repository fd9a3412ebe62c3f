package datadir

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/cluster/meta"
)

// Identity is the content of node.json, which lets a node restart as the same member. One
// goroutine at a time may change or save it.
type Identity struct {
	Node        meta.NodeID `json:"node"`
	Disk        string      `json:"disk"`                 // random ID of this directory
	Incarnation uint64      `json:"incarnation"`          // of the latest start
	Cluster     string      `json:"cluster"`              // ID of the node's cluster; "" before it has one
	Name        string      `json:"name"`                 // of that cluster
	Partitions  int         `json:"partitions"`           // of that cluster
	Lineage     uint64      `json:"lineage"`              // incarnation since which the WAL has no gap; 0 without a WAL
	Boot        string      `json:"boot"`                 // the machine's boot ID at the latest start
	Founder     bool        `json:"founder"`              // the node is bootstrapping the cluster and has not finished
	Promised    bool        `json:"promised"`             // the metadata replica was opened, so a directory without it is a new disk
	Opened      uint64      `json:"opened"`               // last incarnation that opened the other files; 0 if an older release did
	Aside       uint64      `json:"aside"`                // lineage of a damaged WAL that was moved aside; 0 if there is none
	Secret      string      `json:"secret,omitempty"`     // ID of the secret that cluster connections must prove; "" if there is none
	OwnSecret   string      `json:"own_secret,omitempty"` // text of the secret that the cluster generated; "" if there is none
	TLSPort     int         `json:"tls_port,omitempty"`   // of the latest start; it identifies the directory once the unencrypted port is closed

	dir   string
	keys  *atrest.Ring
	keyID string // of the key that the file was last saved with
	last  uint64
	lost  bool
	moved []string
}

// storedIdentity is the format of the file, in which the secret may be encrypted. It embeds a
// pointer because copying an Identity would race with other goroutines.
type storedIdentity struct {
	*Identity
	OwnSecret string `json:"own_secret,omitempty"`
	Sealed    []byte `json:"sealed_secret,omitempty"`
}

// LoadIdentity reads and checks the identity in dir, or creates one with the given ID (a random ID
// if id is empty). It starts a new incarnation, greater than all earlier ones, and saves the result.
// If dir is empty, the identity exists only in memory.
func LoadIdentity(dir string, id meta.NodeID, keys *atrest.Ring, log *slog.Logger) (*Identity, error) {
	me := &Identity{dir: dir, keys: keys}
	if dir != "" {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("cannot create the data directory: %w", err)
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
		return nil, fmt.Errorf("data directory %[1]s belongs to node %[2]s, but --node-id is %[3]s. To restart %[2]s, omit --node-id. To start %[3]s, give it its own --dir", dir, me.Node, id)
	}
	if strings.ContainsAny(me.Node, "#/ \x00") {
		return nil, fmt.Errorf("node id %q must not contain '#', '/' or spaces; choose another --node-id", me.Node)
	}
	if me.Disk == "" {
		me.Disk = randomHex(8)
	}
	me.Incarnation = max(me.Incarnation+1, uint64(time.Now().UnixMilli())<<12|randomUint64()&0xfff)
	return me, me.Save()
}

// PeekIdentity reads the identity in dir without checking or changing any file. It returns nil if
// the file is missing or is not valid JSON. The result is for reading only.
func PeekIdentity(dir string) *Identity {
	me := &Identity{}
	b, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	if err != nil || json.Unmarshal(b, me) != nil {
		return nil
	}
	return me
}

// Dir returns the path of the data directory, or "" if the node stores nothing.
func (me *Identity) Dir() string { return me.dir }

// PreviousIncarnation returns the incarnation of the previous start, or 0 if this is the first.
func (me *Identity) PreviousIncarnation() uint64 { return me.last }

// Lost reports whether the directory was used by a node whose identity is unknown. Such a node
// must not bootstrap a cluster.
func (me *Identity) Lost() bool { return me.lost }

// Moved returns the paths of the files that were moved aside in this start and can be deleted
// once the node is a member again.
func (me *Identity) Moved() []string { return me.moved }

// Save writes the identity atomically.
func (me *Identity) Save() error {
	if me.dir == "" {
		return nil
	}
	file := storedIdentity{Identity: me, OwnSecret: me.OwnSecret}
	if me.keyID = me.keys.Keys().ID(); me.keyID != "" && me.OwnSecret != "" {
		file.OwnSecret, file.Sealed = "", me.keys.Encrypt([]byte(me.OwnSecret))
	}
	b, err := json.MarshalIndent(&file, "", "  ")
	if err != nil {
		return fmt.Errorf("internal error: cannot encode the node identity file: %w", err)
	}
	return WriteFile(filepath.Join(me.dir, IdentityFile), b)
}

// Renew saves the identity again if its secret is not encrypted with the primary key.
func (me *Identity) Renew() error {
	if me.OwnSecret == "" || me.keyID == me.keys.Keys().ID() {
		return nil
	}
	return me.Save()
}

// read loads the file into me, and reports whether it identifies a node.
func (me *Identity) read() (known bool, err error) {
	path := filepath.Join(me.dir, IdentityFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return false, fmt.Errorf("cannot load the node identity file: %w", err)
	}
	file := storedIdentity{Identity: me}
	if json.Unmarshal(b, &file) != nil || me.Node == "" {
		return false, nil
	}
	if me.OwnSecret = file.OwnSecret; file.Sealed == nil {
		return true, nil
	}
	in, err := me.keys.NewReader(bytes.NewReader(file.Sealed), path)
	if err != nil {
		return false, fmt.Errorf("cannot load the node identity file: %w", err)
	}
	text, err := io.ReadAll(in)
	me.OwnSecret = string(text)
	return err == nil, nil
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
