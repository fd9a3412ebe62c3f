package config

// Put sets a value that a command other than CONFIG SET has changed, as REPLICAOF
// does, so that CONFIG GET shows it and CONFIG REWRITE keeps it. Hooks do not hear
// of it: whoever calls has done already what they would.
func (c *Config) Put(name string, words ...string) error {
	return c.put(name, "a command", words)
}

// Infer is Put for a value that the node has derived at startup. Origins reports origin as its source.
func (c *Config) Infer(name, origin string, words ...string) error {
	return c.put(name, origin, words)
}

func (c *Config) put(name, origin string, words []string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.Ref(name)
	v, err := c.parse(r, words, fromSet)
	if err != nil {
		return err
	}
	r.v.Store(v)
	r.from, r.where = fromSet, origin
	return nil
}
