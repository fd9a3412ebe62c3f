package sim

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// timeUnits maps the endings of a time column's title to milliseconds.
var timeUnits = map[string]float64{"": 0, "d": 864e5, "days": 864e5, "s": 1e3, "sec": 1e3, "seconds": 1e3, "ms": 1, "millis": 1, "us": 1e-3, "ns": 1e-6}

// timeColumn returns the index of the time column, or -1, and the unit that its title names, or 0.
func timeColumn(titles []string) (index int, unit float64) {
	for _, name := range []string{"timestamp", "datetime", "time", "ts"} {
		for i, title := range titles {
			ending, found := strings.CutPrefix(title, name)
			if unit, known := timeUnits[strings.Trim(ending, "()")]; found && known {
				return i, unit
			}
		}
	}
	return -1, 0
}

// maxDisorder is how far timestamps may go back, in milliseconds. Threads do not log in exact order.
const maxDisorder = 10_000

// traceClock converts timestamps into milliseconds since the first one. It never goes back.
type traceClock struct {
	unit       float64 // of numeric timestamps, in ms; 0 until it is known
	started    bool
	first, now int64
}

func (c *traceClock) set(field string) error {
	at, ok := c.parse(field)
	if !ok {
		return fmt.Errorf("invalid timestamp %.40q: use seconds, such as 1700000000.25, or a date, such as 2024-01-31T12:00:00Z", field)
	}
	if spoilt(field) {
		return fmt.Errorf("timestamp %q was rounded by a spreadsheet: format the column as text and export it again", field)
	}
	if !c.started {
		c.started, c.first = true, at
	}
	if at-c.first < c.now-maxDisorder {
		return errors.New("the timestamp is more than 10 seconds before an earlier line's: sort the lines by time")
	}
	c.now = max(c.now, at-c.first)
	return nil
}

// checkGuessedUnit rejects timestamps that were read as seconds, but may be the serial dates of a
// spreadsheet. These count days since 1900, and the numbers alone cannot tell the two units apart.
func (b *builder) checkGuessedUnit() error {
	const (
		year1970, year2100 = 25569, 73051
		maxDays            = 366
	)
	if b.clock.unit != 1e3 {
		return nil
	}
	first, span := float64(b.clock.first)/1e3, float64(b.clock.now)/1e3
	if year1970 <= first && first < year2100 && span < maxDays {
		return fmt.Errorf(`timestamps such as %v look like a spreadsheet's serial dates: rename the column to "time (days)", or to "time (s)" if it holds seconds`, first)
	}
	if first+span < 1 && b.trace.TTLs != nil {
		b.note(`All timestamps are below one second, so no key expires. If they are a spreadsheet's times of day, rename the column to "time (days)".`)
	}
	return nil
}

func (c *traceClock) parse(text string) (ms int64, ok bool) {
	if n, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64); err == nil {
		if c.unit == 0 { // choose the largest unit that gives a date before the year 5000
			c.unit = 1e3
			for n*c.unit >= 1e14 && c.unit > 1e-5 {
				c.unit /= 1e3
			}
		}
		n *= c.unit
		return int64(n + 0.5), n >= 0 && n < 1e15
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", "2006-01-02T15:04:05Z07"} {
		if t, err := time.Parse(layout, strings.Replace(text, " ", "T", 1)); err == nil {
			return t.UnixMilli(), true
		}
	}
	return 0, false
}
