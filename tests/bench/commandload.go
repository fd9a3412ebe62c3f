package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// commandLoad is a workload that repeats one command. Its commands are templates, in which the
// words between [ and ] are repeated size times and these variables are replaced:
//
//	$n     the size
//	$v     a value of that many bytes
//	$i     the number of the request, from 1
//	$j     the number of the repetition, from 1
//	$h     $j plus half the size, for collections that overlap by half
//	$u     a number that is unique to the request and the repetition
//	$r     a pseudorandom number from 1 to the size
//	$k     a pseudorandom number from 1 to keys
//	$g $e  the number of the request's group, and of the request within the group, from 1
//	$x $y  a pseudorandom longitude and latitude
//	$p     the reply to the payload command
//	$$     a dollar sign
type commandLoad struct {
	label   string // the start of the row's name; the default is the command's name
	command string
	size    int
	unit    string // of the size
	depth   int    // requests per pipeline
	conns   int    // the default is timedConns
	fewest  int    // requests per run, however long they take
	suffix  string // the end of the row's name

	setup   string   // commands that run once, separated by semicolons
	keys    int      // the number of times that perKey runs
	perKey  string   // creates key number $i
	reuse   bool     // keep the keys of the previous workload if it created the same ones
	payload []string // runs after the setup

	// refill runs for each group of requests before each run, and is not measured. It gives a command
	// that removes or adds data a fresh key. A reply which shows that nothing changed fails the row.
	refill string
	// grouped makes a group half as many requests as the size, instead of one request.
	grouped bool
	// movesLeaders marks a workload for which a cluster may bring leaders together before it is measured.
	movesLeaders bool
}

func (l commandLoad) name() string {
	name := cmp.Or(l.label, strings.Fields(l.command)[0])
	if l.unit != "" {
		name += fmt.Sprintf(", %s %s", grouped(strconv.Itoa(l.size)), l.unit)
	}
	if l.depth > 1 {
		name += fmt.Sprintf(", pipeline %d", l.depth)
	}
	if l.conns == 1 {
		name += ", one connection"
	} else if l.conns > 1 {
		name += fmt.Sprintf(", %d connections", l.conns)
	}
	return name + l.suffix
}

func (l commandLoad) groupSize() int {
	if l.grouped {
		return l.size / 2
	}
	return 1
}

// with returns a copy of l for each command. A command may start with a label and " = ".
func (l commandLoad) with(commands ...string) (loads []commandLoad) {
	for _, command := range commands {
		next := l
		next.command, next.depth = command, cmp.Or(l.depth, 16)
		if label, rest, labeled := strings.Cut(command, " = "); labeled {
			next.label, next.command = label, rest
		}
		loads = append(loads, next)
	}
	return loads
}

func (l commandLoad) pipelined(depth int) commandLoad {
	l.depth = depth
	return l
}

func (l commandLoad) withSetup(commands string) commandLoad {
	l.setup += ";" + commands
	return l
}

func (l commandLoad) withPayload(command ...string) commandLoad {
	l.payload = command
	return l
}

func (l commandLoad) withRefill(command string) commandLoad {
	l.refill = command
	return l
}

// onCopies gives each group of requests its own copy of key a, named c:$g.
func (l commandLoad) onCopies() commandLoad {
	l.refill, l.grouped = "COPY a c:$g REPLACE", true
	return l
}

func withSuffix(loads []commandLoad, suffix string) []commandLoad {
	for i := range loads {
		loads[i].suffix = suffix
	}
	return loads
}

// expander encodes the templates of a commandLoad. It caches the requests, so that all servers receive the same ones.
type expander struct {
	load              commandLoad
	payload           string
	value, word, body []byte
	requests, refills texts
}

// maxRequestBytes limits the size of the encoded requests of a workload.
const maxRequestBytes = 32 << 20

// grow encodes up to n requests and their refills, and returns how many of them are available.
func (e *expander) grow(n int) int {
	if e.load.refill == "" {
		n = min(n, max(2*e.load.keys, 2048))
	}
	command, refill := strings.Fields(e.load.command), strings.Fields(e.load.refill)
	for i := len(e.requests.ends); i < n && len(e.requests.all)+len(e.refills.all) < maxRequestBytes; i++ {
		e.encode(&e.requests, command, i)
		if len(refill) > 0 && i%e.load.groupSize() == 0 {
			e.encode(&e.refills, refill, i)
		}
	}
	return min(n, len(e.requests.ends))
}

// encode appends request i of a template to t.
func (e *expander) encode(t *texts, template []string, i int) {
	e.body = e.body[:0]
	count := 0
	add := func(words []string, j int) {
		for _, word := range words {
			e.appendWord(word, i, j)
		}
		count += len(words)
	}
	if from, to := slices.Index(template, "["), slices.Index(template, "]"); from >= 0 {
		add(template[:from], 0)
		for j := range e.load.size {
			add(template[from+1:to], j)
		}
		template = template[to+1:]
	}
	add(template, 0)
	t.all = append(appendLength(t.all, '*', count), e.body...)
	t.ends = append(t.ends, len(t.all))
}

func appendLength(b []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(b, kind), int64(n), 10), "\r\n"...)
}

func (e *expander) appendWord(template string, i, j int) {
	e.word = e.word[:0]
	for {
		text, rest, found := strings.Cut(template, "$")
		if e.word = append(e.word, text...); !found {
			break
		}
		e.word, template = e.appendVariable(e.word, rest[0], i, j), rest[1:]
	}
	e.body = append(append(appendLength(e.body, '$', len(e.word)), e.word...), "\r\n"...)
}

func (e *expander) appendVariable(b []byte, name byte, i, j int) []byte {
	l := &e.load
	random := int(rand.NewPCG(uint64(i), uint64(j)<<8|uint64(name)).Uint64() >> 33)
	var n int
	switch name {
	case '$':
		return append(b, '$')
	case 'p':
		return append(b, e.payload...)
	case 'v':
		for source := rand.NewPCG(1, 1); len(e.value) < l.size; {
			e.value = append(e.value, 'a'+byte(source.Uint64()%26))
		}
		return append(b, e.value...)
	case 'x', 'y':
		return fmt.Appendf(b, "40.%04d", random%10_000)
	case 'n':
		n = l.size - 1
	case 'i':
		n = i
	case 'j':
		n = j
	case 'h':
		n = j + l.size/2
	case 'u':
		n = i*l.size + j
	case 'r':
		n = random % l.size
	case 'k':
		n = random % l.keys
	case 'g':
		n = i / l.groupSize()
	case 'e':
		n = i % l.groupSize()
	default:
		panic("unknown template variable $" + string(name))
	}
	return strconv.AppendInt(b, int64(n+1), 10)
}
