package hotkeys

import (
	"slices"

	"github.com/cachedserver/cached/protocol"
	"github.com/cachedserver/cached/server/engine"
	"github.com/cachedserver/cached/server/internal/admin"
	"github.com/cachedserver/cached/server/internal/argv"
	"github.com/cachedserver/cached/server/internal/process"
	"github.com/cachedserver/cached/server/stats"
)

// start implements HOTKEYS START METRICS count [CPU] [NET], followed by options in any order.
func (t *Tracker) start(c *engine.Call, args [][]byte) {
	if t.session.Load().Active(c.Now) {
		c.Out.Error(errStarted)
		return
	}
	o, rest, err := parseMetrics(args)
	if err == nil {
		err = t.parseOptions(&o, rest)
	}
	if err != nil {
		c.Out.Error(err)
		return
	}
	p := process.Read()
	t.session.Store(stats.NewHotSession(o, c.Now, p.User, p.System))
	c.Out.OK()
}

func parseMetrics(args [][]byte) (o stats.HotOptions, rest [][]byte, err error) {
	o = stats.HotOptions{Keys: 10, Sample: 1}
	if len(args) < 2 || !argv.Is(args[0], "METRICS") {
		return o, nil, errMetrics
	}
	n, ok := protocol.ParseInt(args[1])
	if !ok || n < 1 || n > 2 {
		return o, nil, errMetricCount
	}
	named := int64(0)
	for rest = args[2:]; len(rest) > 0; rest = rest[1:] {
		metric := &o.CPU
		if argv.Is(rest[0], "NET") {
			metric = &o.Net
		} else if !argv.Is(rest[0], "CPU") {
			break
		}
		if *metric {
			return o, nil, errMetricTwice(rest[0])
		}
		*metric = true
		named++
	}
	if named != n {
		return o, nil, errMetricsNamed
	}
	return o, rest, nil
}

func (t *Tracker) parseOptions(o *stats.HotOptions, args [][]byte) error {
	for ; len(args) > 1; args = args[2:] {
		n, ok := protocol.ParseInt(args[1])
		switch option := args[0]; {
		case argv.Is(option, "COUNT"):
			if !ok || n < 1 || n > 64 {
				return errCount
			}
			o.Keys = int(n)
		case argv.Is(option, "DURATION"):
			if !ok || n < 1 || n > 1_000_000 {
				return errDuration
			}
			o.Seconds = n
		case argv.Is(option, "SAMPLE"):
			if !ok || n < 1 {
				return errSample
			}
			o.Sample = uint64(n)
		case argv.Is(option, "SLOTS"):
			if !t.hasSlots {
				return errNoSlots
			}
			if !ok || n < 1 || n > protocol.Slots {
				return errSlotCount
			}
			if n > int64(len(args)-2) {
				return protocol.ErrSyntax
			}
			if err := parseSlots(o, args[2:2+n]); err != nil {
				return err
			}
			args = args[n:]
		default:
			return protocol.ErrSyntax
		}
	}
	if len(args) > 0 {
		return protocol.ErrSyntax
	}
	return nil
}

func parseSlots(o *stats.HotOptions, args [][]byte) error {
	for _, a := range args {
		slot, ok := protocol.ParseInt(a)
		if !ok || slot < 0 || slot >= protocol.Slots {
			return admin.ErrSlot
		}
		o.Slots = append(o.Slots, int(slot))
	}
	slices.Sort(o.Slots)
	if len(slices.Compact(slices.Clone(o.Slots))) < len(o.Slots) {
		return errSlotTwice
	}
	return nil
}

// replySession replies with a session's results in the format of Redis 8.6: an array of one map,
// whose fields depend on the session's options.
func (t *Tracker) replySession(c *engine.Call, h *stats.HotSession) {
	p := process.Read()
	r := h.Report(c.Now, p.User, p.System)
	slots, sampled := h.Slots != nil, h.Slots != nil && h.Sample > 1
	out, n := c.Out, 0
	out.Array(1)
	mark := out.Deferred()
	add := func(shown bool, name string, value func()) {
		if shown {
			out.BulkString(name)
			value()
			n++
		}
	}
	number := func(shown bool, name string, v int64) { add(shown, name, func() { out.Int(v) }) }
	number(true, "tracking-active", map[bool]int64{true: 1}[r.Active])
	number(true, "sample-ratio", int64(h.Sample))
	add(true, "selected-slots", func() { replySlotRanges(out, h.Slots) })
	number(sampled, "sampled-commands-selected-slots-us", r.Sampled.Micros())
	number(slots, "all-commands-selected-slots-us", r.Selected.Micros())
	number(true, "all-commands-all-slots-us", r.All.Micros())
	number(sampled, "net-bytes-sampled-commands-selected-slots", r.Sampled.Bytes())
	number(slots, "net-bytes-all-commands-selected-slots", r.Selected.Bytes())
	number(true, "net-bytes-all-commands-all-slots", r.All.Bytes())
	number(true, "collection-start-time-unix-ms", h.Start)
	number(true, "collection-duration-ms", r.Millis)
	number(h.CPU, "total-cpu-time-user-ms", r.User.Milliseconds())
	number(h.CPU, "total-cpu-time-sys-ms", r.Sys.Milliseconds())
	number(h.Net, "total-net-bytes", r.Sampled.Bytes())
	add(h.CPU, "by-cpu-time-us", func() { replyCosts(out, r.ByCPU) })
	add(h.Net, "by-net-bytes", func() { replyCosts(out, r.ByNet) })
	out.FillMap(mark, n)
}

// replyCosts replies with a flat list even in RESP3, as Redis does.
func replyCosts(out *protocol.Writer, list []stats.HotCost) {
	out.Array(2 * len(list))
	for _, k := range list {
		out.BulkString(k.Key)
		out.Int(k.Amount)
	}
}

// replySlotRanges replies with a list of slot ranges. A range of one slot has only one number.
func replySlotRanges(out *protocol.Writer, slots []int) {
	if slots == nil {
		out.Array(1)
		out.Array(2)
		out.Int(0)
		out.Int(protocol.Slots - 1)
		return
	}
	mark, n := out.Deferred(), 0
	for i := 0; i < len(slots); n++ {
		end := i
		for end+1 < len(slots) && slots[end+1] == slots[end]+1 {
			end++
		}
		out.Array(min(end-i, 1) + 1)
		out.Int(int64(slots[i]))
		if end > i {
			out.Int(int64(slots[end]))
		}
		i = end + 1
	}
	out.FillArray(mark, n)
}
