package session_test

// delivered cannot be told on Windows.
func (c *client) delivered() {
	c.T.Helper()
	c.T.Skip("Windows does not say what of a connection's data is still on its way")
}
