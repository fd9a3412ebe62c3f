package network

import "errors"

// Reasons that Handler.Closed may get, besides io.EOF when the peer closed and
// the system's own errors.
var (
	ErrKilled      = errors.New("connection killed")
	ErrIdle        = errors.New("connection idle for too long")
	ErrInputLimit  = errors.New("query buffer limit exceeded")
	ErrInputTotal  = errors.New("the combined size of all client query buffers exceeds the limit")
	ErrOutputLimit = errors.New("output buffer limit exceeded")
	ErrClosed      = errors.New("server closed")
	ErrPanic       = errors.New("handler panicked")
	ErrDone        = errors.New("connection closed normally after the last reply")
	errHTTP        = errors.New("the client sent an HTTP request to a Redis port")
)
