package port

import "testing"

func TestPortsAreFreeAndNotGivenTwice(t *testing.T) {
	seen := map[int]bool{}
	for range length - 2 {
		p, err := Free()
		if err != nil {
			t.Fatal(err)
		}
		if seen[p] {
			t.Fatalf("%d is given twice", p)
		}
		seen[p] = true
		l, err := listen(p)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
	}
	if _, err := Free(); err != nil {
		t.Fatal(err)
	}
}

func TestAnotherProcessGetsAnotherBlock(t *testing.T) {
	if _, err := Free(); err != nil {
		t.Fatal(err)
	}
	mine := block.first
	if !reserve() { // as one that has none yet
		t.Fatal("no other block")
	}
	defer block.guards[len(block.guards)-1].Close()
	if block.first == mine {
		t.Fatalf("the block at %d is had by two", mine)
	}
}
