package command

// ForStoredData returns the settings for loading snapshots and replaying the append-only log.
// MaxString is at least its default, because the data may predate a lower proto-max-bulk-len.
func (s *Settings) ForStoredData() *Settings {
	stored := *s
	stored.MaxString = max(s.MaxString, defaultSettings.MaxString)
	return &stored
}
