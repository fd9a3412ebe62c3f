package backup

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/cachedserver/cached/internal/retention"
)

// Shared is what the nodes of a cluster have in common beside the keys: what BACKUP SHARED
// answers. A node that is alone has one partition. It never holds a secret in the clear: of
// passwords there are sums alone, in the rules of users.
type Shared struct {
	Release    string   `json:"release"` // of the node that was asked
	Cluster    string   `json:"cluster,omitempty"`
	Partitions int      `json:"partitions"`
	Databases  int      `json:"databases,omitempty"` // their number; releases before 0.9.0 omit it
	Members    []string `json:"members,omitempty"`   // host:port of the nodes of the cluster
	Auto       bool     `json:"auto,omitempty"`      // the cluster has "partitions auto", so BACKUP BEGIN needs the count

	Colocated []string `json:"colocated,omitempty"` // the colocation rules
	Rules     uint64   `json:"rules,omitempty"`     // their version, which BACKUP BEGIN needs

	// Retention is compared with the target of a restore, and is not restored. Releases before 0.7.0 omit it.
	Retention retention.Settings `json:"retention,omitzero"`

	Settings  map[string]string `json:"settings,omitempty"`  // as CONFIG SET takes them
	Users     []Text            `json:"users,omitempty"`     // as ACL LIST shows them
	Functions []Text            `json:"functions,omitempty"` // code of the libraries
	Scripts   []Text            `json:"scripts,omitempty"`   // those that SCRIPT LOAD has brought
	Prefixes  []Prefix          `json:"prefixes,omitempty"`
}

// Prefix is what was said of the keys that begin with a name.
type Prefix struct {
	Name Text   `json:"name"`
	Said string `json:"said"` // what PREFIX SET is told behind the name: "TTL 7 QUOTA 10%"
}

// Text is any bytes. In JSON it is a string where that can hold them, else {"base64": "..."}.
type Text string

type encoded struct {
	Base64 []byte `json:"base64"`
}

// MarshalJSON implements json.Marshaler.
func (t Text) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(t)) {
		return json.Marshal(string(t))
	}
	return json.Marshal(encoded{[]byte(t)})
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(b []byte) error {
	if len(b) > 0 && b[0] == '{' {
		var e encoded
		err := json.Unmarshal(b, &e)
		*t = Text(e.Base64)
		return err
	}
	return json.Unmarshal(b, (*string)(t))
}
