package replica

// ForecastNeeds returns the memory that a leader would reserve for a request.
func ForecastNeeds(r *Replica, b *Request) int64 {
	r.admission.forecast(b)
	return b.needs()
}
