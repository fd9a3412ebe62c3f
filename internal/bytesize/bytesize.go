// Package bytesize parses and formats sizes in bytes.
package bytesize

import (
	"errors"
	"math"
	"regexp"
	"strings"

	"github.com/dustin/go-humanize"
)

// syntax matches a whole number of bytes, or a number with a multiplier.
var syntax = regexp.MustCompile(`^(\d+b?|\d+(\.\d+)?[kmgt]i?b?)$`)

// redisUnits renames the units that are powers of 1024 in redis.conf but powers of 1000 in SI.
var redisUnits = strings.NewReplacer("kb", "kib", "mb", "mib", "gb", "gib", "tb", "tib")

// Parse returns the bytes in a size such as 100, 1k (1000), 1kb (1024), 512Mi or 1.5gb. It ignores case.
func Parse(s string) (int64, error) {
	s = strings.ToLower(s)
	n, err := humanize.ParseBytes(redisUnits.Replace(s))
	if err != nil || n > math.MaxInt64 || !syntax.MatchString(s) {
		return 0, errors.New("argument must be a memory value") // Redis's reply to CONFIG SET
	}
	return int64(n), nil
}

// Format returns a rounded size for people to read, such as "1.5 GiB". A negative size is "0 B".
func Format(n int64) string { return humanize.IBytes(uint64(max(n, 0))) }
