package namespace

// Databases are the two databases of an application, which its clients know as 0 and 1. Their stored numbers stay
// valid too. The zero value renumbers nothing.
type Databases struct{ State, Cache int }

// Stored returns the database that a client means by a number.
func (d Databases) Stored(shown int) int {
	switch {
	case d == Databases{} || shown == d.State:
		return shown
	case shown == 0:
		return d.State
	case shown == 1:
		return d.Cache
	}
	return shown
}

// Shown reverses Stored for the application's own databases.
func (d Databases) Shown(stored int) int {
	for shown := range 2 {
		if d.Stored(shown) == stored {
			return shown
		}
	}
	return stored
}
