package main

const durableChapter = "durable"

// durableWrites measures SETs with appendonly yes, on one node and on three.
func (b *bench) durableWrites() error {
	for _, policy := range []string{"everysec", "always"} {
		settings := []string{"--appendonly", "yes", "--appendfsync", policy}
		loads := func(layout string) []commandLoad {
			return withSuffix(plainSet(), ", `appendfsync "+policy+"`, "+layout)
		}
		if err := b.compareStandalone(durableChapter, loads("one node"), settings...); err != nil {
			return err
		}
		if err := b.compareReplicated(durableChapter, loads("three nodes"), settings...); err != nil {
			return err
		}
	}
	return nil
}
