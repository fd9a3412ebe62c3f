package session_test

// delivered cannot be told on Windows.
func (c *client) delivered() {
	c.t.Helper()
	c.t.Skip("Windows does not say what of a connection's data is still on its way")
}
