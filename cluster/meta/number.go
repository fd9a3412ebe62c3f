package meta

// MaxNodeNumber is the largest Node.Number.
const MaxNodeNumber = 9000

// numberNodes assigns a number to each member that has none. Numbers are assigned in rotation,
// so that an identifier derived from a previous incarnation's number stays unused for a long time.
func (s *State) numberNodes() {
	if s.Feature < FeatureRelease6 {
		return
	}
	for _, id := range s.NodeIDs() {
		if s.Nodes[id].Number == 0 {
			n := *s.Nodes[id]
			n.Number = s.nextNumber()
			s.Nodes[id] = &n
		}
	}
}

// nextNumber advances LastNumber to an unused number and returns it, or 0 if all are in use.
func (s *State) nextNumber() int {
	used := make(map[int]bool, len(s.Nodes))
	for _, id := range s.NodeIDs() {
		used[s.Nodes[id].Number] = true
	}
	for range MaxNodeNumber {
		if s.LastNumber = s.LastNumber%MaxNodeNumber + 1; !used[s.LastNumber] {
			return s.LastNumber
		}
	}
	return 0
}
