package advice

import "testing"

func TestResizeKeepsTheProportionsOfNodes(t *testing.T) {
	nodes := []Node{{Host: "a", Port: 1, MaxMemory: 1 << 30}, {Host: "b", Port: 1, MaxMemory: 1 << 30}, {Host: "::1", Port: 1, MaxMemory: 2 << 30}}
	for n, want := range map[int]string{
		2: "cached config set maxmemory 2gb",
		3: "cached config set maxmemory 2gb --node 'a:1,b:1' && cached config set maxmemory 4gb --node '[::1]:1'",
	} {
		if got := resize(nodes[:n], 2); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
