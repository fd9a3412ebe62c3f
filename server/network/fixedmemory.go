package network

// streamState is the memory of an idle connection's goroutine, on systems without event loops.
const streamState = 10 << 10

// FixedMemory estimates the bytes that all connections hold while they are idle, and those of the handshakes.
func (s *Server) FixedMemory() int64 {
	each := connSize
	if len(s.loops) == 0 {
		each += streamState
	}
	return int64(s.Len())*each + s.TLSMemory() - s.records.Load()
}

// BufferMemory returns the bytes that c holds beyond its part of Server.FixedMemory. Any goroutine may call it.
func (c *Conn) BufferMemory() int64 {
	bytes := int64(c.MemoryUse()) - connSize
	if c.tls != nil {
		bytes += c.tls.record.Load()
	}
	return bytes
}
