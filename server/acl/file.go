package acl

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/cachedserver/cached/cluster/atrest"
	"github.com/cachedserver/cached/internal/atomicfile"
	"github.com/cachedserver/cached/internal/textfile"
)

// Loaded tells what reading a file changed.
type Loaded struct {
	Changed []Change
	Gone    []*User
}

// Load reads a file of lines "user NAME RULE ..." and puts its users in place of
// all. It may be encrypted. Any fault, and all are told, leaves everything as it was. A default user
// that the file does not name has all permissions, and the password requirepass.
func (us *Users) Load(path string, keys *atrest.Ring) (Loaded, error) {
	text, err := keys.ReadFile(path)
	if err != nil {
		return Loaded{}, fmt.Errorf("Error loading ACLs, opening file '%s': %w", path, cause(err))
	}
	text = textfile.Decode(text)
	if err := textfile.CheckLines(string(text)); err != nil {
		return Loaded{}, fmt.Errorf("%s: %w", path, err)
	}
	f := reader{us: us, path: path, read: map[string]*Rules{}}
	for i, line := range strings.Split(string(text), "\n") {
		f.line(i+1, strings.Trim(line, " \t\r\n"))
	}
	if len(f.faults) > 0 {
		return Loaded{}, errors.New(strings.Join(f.faults, "") +
			"WARNING: ACL errors detected, no change to the previously active ACL rules was performed")
	}
	if f.read[DefaultName] == nil {
		f.read[DefaultName] = us.withRequirepass(us.unlimited())
	}
	var l Loaded
	l.Changed, l.Gone = us.replace(f.read)
	return l, nil
}

// cause leaves out the path, which the caller tells.
func cause(err error) error {
	var p *os.PathError
	if errors.As(err, &p) {
		return p.Err
	}
	return err
}

// reader gathers the users of a file, and its faults in Redis's words.
type reader struct {
	us     *Users
	path   string
	read   map[string]*Rules
	faults []string
}

func (f *reader) fault(format string, args ...any) {
	f.faults = append(f.faults, fmt.Sprintf(format, args...))
}

// line reads one line. Like Redis 8, it skips empty lines and comments.
func (f *reader) line(n int, text string) {
	if text == "" || text[0] == '#' {
		return
	}
	words := strings.Split(text, " ")
	if words[0] != "user" || len(words) < 2 {
		f.fault("%s:%d should start with user keyword followed by the username. ", f.path, n)
		return
	}
	name := words[1]
	switch {
	case !plain(name):
		f.fault("'%s:%d: username '%s' contains invalid characters. ", f.path, n, name)
		return
	case f.read[name] != nil:
		f.fault("WARNING: Duplicate user '%s' found on line %d. ", name, n)
		return
	}
	f.read[name] = f.user(n, words[2:])
}

// user reads a user's rules. Of unknown commands all are told; of other faults
// the first, since it may bring about the rest, and without the rule, which may
// be a password.
func (f *reader) user(n int, words []string) *Rules {
	ch := f.us.changer(f.us.blank())
	rules, bad := joinSelectors(words)
	if bad != "" {
		f.fault("%s:%d: Unmatched parenthesis in selector definition. ", f.path, n)
	}
	told := false
	for _, rule := range rules {
		rule = strings.Trim(rule, "\t\r\n")
		switch err := ch.apply(rule); {
		case err == nil:
		case errors.Is(err, ErrUnknown):
			f.fault("%s:%d: Error in applying operation '%s': %s. ", f.path, n, rule, err)
		case !told:
			f.fault("%s:%d: %s. ", f.path, n, err)
			told = true
		}
	}
	return ch.to.seal()
}

// Lines are the users as lines of a file, and of ACL LIST.
func (us *Users) Lines() []string {
	var lines []string
	for _, u := range us.List() {
		lines = append(lines, "user "+u.name+" "+u.Rules().Describe())
	}
	return lines
}

// Save writes all users to a file, which is replaced at once or not at all, and
// is on the disk when Save returns. Keys that are not nil encrypt it.
func (us *Users) Save(path string, keys *atrest.Ring) error {
	us.mu.Lock()
	defer us.mu.Unlock()
	return replace(path, keys.Encrypt([]byte(strings.Join(us.Lines(), "\n")+"\n")))
}

// Renew encrypts the file with the first key, or with none if there is none. Its text stays.
func Renew(path string, keys *atrest.Ring) error {
	text, err := keys.ReadFile(path)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", path, cause(err))
	}
	return replace(path, keys.Encrypt(text))
}

func replace(path string, b []byte) error {
	err := atomicfile.Write(path, b, atomicfile.Options{TempPattern: filepath.Base(path) + ".tmp-*", KeepMode: true})
	if errors.As(err, new(atomicfile.CreateError)) {
		return fmt.Errorf("cannot create a temporary file in %s: %w", filepath.Dir(path), cause(err))
	}
	if err != nil {
		return fmt.Errorf("cannot save %s: %w", path, err)
	}
	return nil
}

// Declare makes the users of the configuration's lines, each a name and rules.
func (us *Users) Declare(lines [][]string) error {
	var faults []error
	seen := map[string]bool{}
	for _, words := range lines {
		name := words[0]
		switch {
		case !plain(name):
			faults = append(faults, fmt.Errorf("user %q: %w", name, ErrName))
		case seen[name]:
			faults = append(faults, fmt.Errorf("user %s: Duplicate user found. A user can only be defined once in config files", name))
		default:
			faults = append(faults, us.declare(name, words[1:]))
		}
		seen[name] = true
	}
	return errors.Join(faults...)
}

// declare makes one user anew, whatever it was before.
func (us *Users) declare(name string, words []string) error {
	ch := us.changer(us.blank())
	rules, bad := joinSelectors(words)
	if bad != "" {
		return fmt.Errorf("user %s: a parenthesis is never closed in the user's ACL rules", name)
	}
	var faults []error
	for i, rule := range rules {
		err := ch.apply(rule)
		switch {
		case errors.Is(err, ErrUnknown):
			faults = append(faults, fmt.Errorf("user %s: invalid rule '%s': %w", name, rule, err))
		case err != nil:
			faults = append(faults, fmt.Errorf("user %s: ACL rule number %d is invalid: %w", name, i+1, err))
		}
	}
	if len(faults) > 0 {
		return errors.Join(faults...)
	}
	us.mu.Lock()
	defer us.mu.Unlock()
	if u := us.Lookup(name); u != nil {
		u.rules.Store(ch.to.seal())
		us.put(u)
		return nil
	}
	us.put(us.fresh(name, ch.to.seal()))
	return nil
}
