package config

// Origin is a setting's value, and where it comes from.
type Origin struct {
	Name    string `json:"setting"`
	Value   string `json:"value"`   // as CONFIG GET shows it; of a secret only that there is one
	Default string `json:"default"` // likewise
	From    string `json:"from"`    // "default", "cached.conf:12", "CACHED_PORT", "--port", "CONFIG SET"

	Written string `json:"written,omitempty"` // the value with its unit, such as 50%, if that differs from Value
}

// Changed reports whether the value is not the default.
func (o *Origin) Changed() bool { return o.Value != o.Default }

// Origins returns all settings in the order of the docs, secrets redacted.
func (c *Config) Origins() []Origin {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []Origin
	for _, r := range c.refs {
		if r.set.Hidden || r.set.FileOnly && r.from == fromDefault {
			continue
		}
		o := Origin{Name: r.set.Name, Value: shown(r.set, r.v.Load()), Default: shown(r.set, r.set.initial), From: r.where}
		if r.from == fromDefault {
			o.From = "default"
		} else if written := shownAsWritten(r.set, r.v.Load()); written != o.Value {
			o.Written = written
		}
		list = append(list, o)
	}
	return list
}

func shown(s *Setting, v *Value) string {
	if (s.Secret || s.Private) && v.text != "" {
		return redacted
	}
	return v.text
}
