package limits

import (
	"fmt"
	"math/rand/v2"
	"strconv"
)

// route is one way in which a request uses temporary memory.
type route struct {
	name string
	// input returns the commands that store what the route reads. It may be nil.
	input func(size int) [][]string
	// request returns the commands of one client. The names of the keys that they write begin with out.
	request func(size int, out string) [][]string
}

// All inputs and results have this prefix, which is never evicted. Their hash tags differ, so most
// requests cross partitions.
const (
	keptPrefix   = "kept:"
	inputKey     = keptPrefix + "{input}"
	outputPrefix = keptPrefix + "out:"
)

const (
	elementBytes = 1 << 10
	pieceBytes   = 64 << 10
)

var routes = []route{
	{"set", nil, func(size int, out string) [][]string { return [][]string{{"SET", out, randomText(size)}} }},
	{"mset", nil, func(size int, out string) [][]string {
		args := []string{"MSET"}
		for i, value := range split(randomText(size), elementBytes) {
			args = append(args, fmt.Sprint(out, "{", out, "}", i), value)
		}
		return [][]string{args}
	}},
	{"setrange", nil, func(size int, out string) [][]string {
		return [][]string{{"SETRANGE", out, strconv.Itoa(size - 1), "x"}}
	}},
	{"multi-writes", nil, func(size int, out string) [][]string {
		commands := [][]string{{"MULTI"}}
		for i, value := range split(randomText(size), pieceBytes) {
			commands = append(commands, []string{"SET", fmt.Sprint(out, i), value})
		}
		return append(commands, []string{"EXEC"})
	}},
	{"script-argument", nil, func(size int, out string) [][]string {
		return [][]string{{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", out, randomText(size)}}
	}},
	{"script-writes", nil, func(size int, out string) [][]string {
		const script = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, ARGV[3]) end"
		return [][]string{{"EVAL", script, "0", out, strconv.Itoa(size / pieceBytes), randomText(pieceBytes)}}
	}},
	{"get", stringInput, func(int, string) [][]string { return [][]string{{"GET", inputKey}} }},
	{"lrange", collectionInput("RPUSH"), func(int, string) [][]string { return [][]string{{"LRANGE", inputKey, "0", "-1"}} }},
	{"script-read", collectionInput("RPUSH"), func(int, string) [][]string {
		return [][]string{{"EVAL", "return #redis.call('LRANGE', KEYS[1], 0, -1)", "1", inputKey}}
	}},
	{"copy", stringInput, func(_ int, out string) [][]string { return [][]string{{"COPY", inputKey, out}} }},
	{"sunionstore", collectionInput("SADD"), func(_ int, out string) [][]string { return [][]string{{"SUNIONSTORE", out, inputKey}} }},
}

func stringInput(size int) (commands [][]string) {
	for _, piece := range split(randomText(size), 4*pieceBytes) {
		commands = append(commands, []string{"APPEND", inputKey, piece})
	}
	return commands
}

func collectionInput(add string) func(size int) [][]string {
	return func(size int) (commands [][]string) {
		for _, piece := range split(randomText(size), 4*pieceBytes) {
			commands = append(commands, append([]string{add, inputKey}, split(piece, elementBytes)...))
		}
		return commands
	}
}

// randomText returns bytes that cannot be compressed.
func randomText(size int) string {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return string(b)
}

// split cuts text into pieces of n bytes. n must divide its length.
func split(text string, n int) (pieces []string) {
	for ; text != ""; text = text[n:] {
		pieces = append(pieces, text[:n])
	}
	return pieces
}
