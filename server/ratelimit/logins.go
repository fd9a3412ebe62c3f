package ratelimit

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// perAddress is how many user names, and how many wrong passwords, are remembered for one address.
const perAddress = 32

// Logins slows down password guessing without delaying other clients at the same address. Its zero value is
// ready for use.
//
// The delay comes before the password is checked, and does not depend on whether the password is correct or the
// user exists. If correct passwords skipped it, a guesser could take any reply that is not immediate for a refusal,
// and reconnect instead of waiting.
//
// Failures are counted in three ways for each address, and an attempt waits for the longest delay that applies:
//
//   - A new wrong password counts against its user name. It is a guess.
//   - A wrong password that was seen before counts only against itself. Repeating it reveals nothing, so
//     clients with an outdated password do not delay clients with the current one.
//   - When perAddress names have recent failures, guesses for further names count against the whole address. This
//     slows down trying many names, which therefore cannot displace the count of the user under attack.
type Logins struct {
	addresses Limiter // limits the table and the log; its own delays are not used
}

// Attempt is a login attempt.
type Attempt struct {
	From           netip.Addr
	User, Password []byte
}

// loginFailures are the failed logins of one address.
type loginFailures struct {
	users     []namedBucket
	passwords []namedBucket // the most recently tried is last
	overflow  bucket        // guesses for names that have no room in users
}

type namedBucket struct {
	digest uint64
	bucket
}

// Delay returns how long an attempt must wait before its password is checked.
func (l *Logins) Delay(a Attempt, now time.Time) time.Duration {
	if l.addresses.Total() < free {
		return 0
	}
	user, password := a.digests()
	l.addresses.mu.Lock()
	defer l.addresses.mu.Unlock()
	f := l.addresses.from[network(a.From)]
	if f == nil {
		return 0
	}
	delay := f.logins.overflow.delay(now)
	if i := indexOf(f.logins.users, user); i >= 0 {
		delay = max(delay, f.logins.users[i].delay(now))
	}
	if i := indexOf(f.logins.passwords, password); i >= 0 {
		delay = max(delay, f.logins.passwords[i].delay(now))
	}
	return delay
}

// Failed records a failed attempt. It returns the number of failures to report in a log line, or 0 if no line is due.
func (l *Logins) Failed(a Attempt, now time.Time) int {
	user, password := a.digests()
	l.addresses.mu.Lock()
	defer l.addresses.mu.Unlock()
	f := l.addresses.count(a.From, now)
	if repeated := f.logins.countPassword(password, now); !repeated {
		f.logins.bucketOfUser(user, now).add(now)
	}
	return l.addresses.toLog(f, now)
}

// countPassword counts a wrong password, and reports whether it was remembered from an earlier attempt.
func (f *loginFailures) countPassword(digest uint64, now time.Time) (repeated bool) {
	entry, i := namedBucket{digest: digest}, indexOf(f.passwords, digest)
	if i >= 0 {
		entry = f.passwords[i]
		f.passwords = slices.Delete(f.passwords, i, i+1)
	} else if len(f.passwords) == perAddress {
		f.passwords = slices.Delete(f.passwords, 0, 1)
	}
	entry.add(now)
	f.passwords = append(f.passwords, entry)
	return i >= 0
}

// bucketOfUser returns the bucket that counts the guesses for a user name.
func (f *loginFailures) bucketOfUser(digest uint64, now time.Time) *bucket {
	f.users = slices.DeleteFunc(f.users, func(b namedBucket) bool { return b.failures(now) == 0 })
	if i := indexOf(f.users, digest); i >= 0 {
		return &f.users[i].bucket
	}
	if len(f.users) == perAddress {
		return &f.overflow
	}
	f.users = append(f.users, namedBucket{digest: digest})
	return &f.users[len(f.users)-1].bucket
}

func indexOf(list []namedBucket, digest uint64) int {
	return slices.IndexFunc(list, func(b namedBucket) bool { return b.digest == digest })
}

// salt keeps clients from constructing passwords with equal digests, which would count as repetitions.
var salt = sync.OnceValue(rand.Text)

// digests identifies the user name, and the pair of user name and password.
func (a Attempt) digests() (user, password uint64) {
	ofUser := sha256.Sum256(append([]byte(salt()), a.User...))
	ofPair := sha256.Sum256(append(ofUser[:], a.Password...))
	return binary.LittleEndian.Uint64(ofUser[:]), binary.LittleEndian.Uint64(ofPair[:])
}
