package main

import "time"

const (
	bullMQRow     = "BullMQ jobs without hash tags"
	bulkDeleteRow = "script that deletes 20,000 keys"
)

func (b *bench) compareBullMQ(servers lineup) error {
	jobs := max(int(b.timed.runTime(oneAddressChapter)/(200*time.Microsecond)), 20)
	sides, err := b.interleave(oneAddressChapter, servers, func(p *endpoint) (outcome, error) {
		return p.measure(jobs, func() (outcome, error) { return bullMQ.run(p.addrs[0], jobs, 20) })
	})
	if err != nil {
		return err
	}
	rate, cpu := bestRow(oneAddressChapter, bullMQRow, rateMetric, sides), bestRow(oneAddressChapter, bullMQRow, cpuMetric, sides)
	rate.Target, rate.Met = floor(rate.Ratio, 0.334, 0)
	rate.Caveat, cpu.Caveat = servers[0].caveat(), servers[0].caveat()
	b.report.add(rate)
	b.report.add(cpu)
	return nil
}

// compareBulkDelete measures a script that deletes the keys named in a set, and its effect on another client.
func (b *bench) compareBulkDelete(servers lineup) error {
	const source = "local n = 0 for _, key in ipairs(redis.call('SMEMBERS', KEYS[1])) do n = n + redis.call('DEL', key) end " +
		"assert(n == 20000, 'keys were missing') return n"
	e := &expander{load: commandLoad{size: 20_000, setup: "MSET [ shop:$j 1 ];SADD shop:index [ shop:$j ]"}}
	sides, err := b.interleave(oneAddressChapter, servers, func(p *endpoint) (outcome, error) {
		if err := p.prepare(e); err != nil {
			return outcome{}, err
		}
		p.settle()
		wait, took, err := longestWait(p.nodes[0], []string{"EVAL", source, "1", "shop:index"})
		return outcome{usec: ms(took), p99: ms(wait)}, err // two metrics for which lower is better
	})
	if err != nil {
		return err
	}
	took := bestRow(oneAddressChapter, bulkDeleteRow, cpuMetric, sides)
	took.Target, took.Met = limit(took.Ours, 200, 0)
	for _, r := range []row{took, bestRow(oneAddressChapter, "slowest unrelated GET during that script", latencyMetric, sides)} {
		r.Unit, r.Caveat = "ms", servers[0].caveat()
		b.report.add(r)
	}
	return nil
}
