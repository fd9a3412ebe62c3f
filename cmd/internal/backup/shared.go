package backup

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cmd/internal/load"
	"github.com/cachedserver/cached/internal/layout"
	"github.com/cachedserver/cached/internal/retention"
	"github.com/cachedserver/cached/server/acl"
	"github.com/cachedserver/cached/server/backup"
)

// sharing puts what belongs to a backup beside keys into a target. What is there already and
// differs stays, unless it is to be replaced.
type sharing struct {
	*Destination
	target *load.Target
	of     *backup.Shared
	have   backup.Shared // of a target that is cached

	eviction retention.Settings // the target's, with the rules restored so far
	withheld bool               // an eviction rule was not restored
}

// ownSettings fit a machine or its network, and stay what they are.
var ownSettings = []string{"bind-source-addr", "maxclients", "protected-mode"}

// begin brings what keys may need: functions, prefixes and settings.
func (s *sharing) begin() error {
	s.addrs = []string{s.Addr}
	if s.server.Cached != "" {
		if err := s.look(); err != nil && !s.KeysOnly && s.Databases == nil {
			return err
		}
		s.addrs = append(s.addrs, s.have.Members...)
	}
	s.spaces = s.Databases.Namespaces(usersOf(s.of), usersOf(&s.have))
	if s.KeysOnly {
		return nil
	}
	if err := s.functions(); err != nil || s.Databases != nil {
		return err
	}
	if s.server.Cached == "" {
		if len(s.of.Users)+len(s.of.Prefixes)+len(s.of.Settings) > 0 {
			s.Notice("did not restore users, settings and prefix rules, because the target is not a cached server. The users are listed in " + sharedName + " in ACL file format")
		}
		return nil
	}
	s.eviction = s.have.RetentionWithRules()
	s.colocation()
	s.prefixes()
	s.settings()
	s.applicationCaches()
	return nil
}

// applicationCaches moves the caches of the backup's applications off the disk, if they are empty on a target cluster.
func (s *sharing) applicationCaches() {
	used, err := s.target.UsedDatabases()
	if err != nil || s.have.Cluster == "" {
		return
	}
	for _, u := range usersOf(s.of) {
		if !u.IsApplication() || !slices.Contains(s.of.Retention.CacheDatabases, u.CacheDB()) || slices.Contains(used, u.CacheDB()) {
			continue
		}
		if _, err := s.target.Ask("NODE", "SETKIND", "CACHE", strconv.Itoa(u.CacheDB())); err != nil {
			s.Notice(fmt.Sprintf("the cache of the application %s is on disk: %v. To move it, run cached app add %[1]s", u.Name, load.Reason(err)))
		}
	}
}

// colocation reports the colocation rules that a target cluster lacks. It adds none, because a move pauses clients.
func (s *sharing) colocation() {
	wanted, err := layout.ParseRules(s.of.Colocated...)
	present, err2 := layout.ParseRules(s.have.Colocated...)
	if err != nil || err2 != nil || s.have.Partitions <= 1 && !s.have.Auto {
		return
	}
	if both, err := present.Union(wanted); err != nil || !both.Equal(present) {
		s.Notice(fmt.Sprintf("the backup's cluster had the colocation rules %q, which a restore does not add. To keep transactions on these keys fast, add the rules with cached colocate", wanted))
	}
}

// look learns what the target has.
func (s *sharing) look() error {
	have, err := readShared(s.target)
	if err != nil {
		return fmt.Errorf("cannot read the server's users, settings and prefix rules: %w. To restore only the keys, use --keys-only", load.Reason(err))
	}
	s.have = *have
	return nil
}

func (s *sharing) functions() error {
	there, err := s.libraries()
	if err != nil {
		return err
	}
	var codes []string
	for _, code := range s.of.Functions {
		codes = append(codes, s.spaces.Libraries(string(code))...)
	}
	for _, code := range codes {
		name := load.LibraryName(code)
		old, exists := there[name]
		switch {
		case exists && old == code:
		case exists && s.Databases != nil:
			s.left("function library "+name, "the server has a different definition, and a restore of chosen databases replaces none")
		case exists && !s.Replace:
			s.left("function library "+name, "")
		default:
			if err := s.target.AskMasters("FUNCTION", "LOAD", "REPLACE", code); err != nil {
				return fmt.Errorf("cannot restore function library %q: %w", name, load.Reason(err))
			}
		}
	}
	if s.Databases != nil {
		return nil
	}
	for _, text := range s.of.Scripts {
		if err := s.target.AskMasters("SCRIPT", "LOAD", string(text)); err != nil {
			return err
		}
	}
	return nil
}

// libraries returns the code of the target's libraries, by name.
func (s *sharing) libraries() (map[string]string, error) {
	if len(s.of.Functions) == 0 {
		return nil, nil
	}
	there, err := load.ReadLibraries(s.target.Ask)
	if err != nil {
		return nil, fmt.Errorf("cannot restore the function libraries: %w. To restore only the keys, use --keys-only", load.Reason(err))
	}
	return there, nil
}

func (s *sharing) prefixes() {
	rules := s.of.RetentionWithRules().Rules
	for n, p := range s.of.Prefixes {
		what, words := fmt.Sprintf("the rule for key prefix %q", p.Name), retention.RuleCommand(string(p.Name), "SET "+p.Said)
		if db, ok := retention.RuleDatabase(string(p.Name)); ok {
			what = fmt.Sprintf("the rule for database %d", db)
		}
		next := s.eviction
		next.Rules = append(slices.Clip(next.Rules), rules[n])

		i := slices.IndexFunc(s.have.Prefixes, func(have backup.Prefix) bool { return have.Name == p.Name })
		switch {
		case i >= 0 && s.have.Prefixes[i] != p && !s.Replace:
			s.left(what, "")
		case s.exposes(next, string(p.Name)):
			s.withhold(what, exposesKeys, words)
		default:
			if _, err := s.target.Ask(words...); err != nil {
				s.left(what, load.Reason(err).Error())
			} else {
				s.eviction = next
			}
		}
	}
}

const exposesKeys = "it would make protected keys evictable"

// exposes reports whether the restore must not change the target's eviction settings to next, by adding a rule, or
// by setting the policy if rule is "". The backup replaces the data with Replace, on a server without keys and rules,
// and wherever the target has neither keys nor a choice of its own.
func (s *sharing) exposes(next retention.Settings, rule string) bool {
	isNew := s.empty && !s.Missing && len(s.have.Prefixes) == 0
	if s.Replace || isNew && rule != "" || !retention.Exposes(s.eviction, next) {
		return false
	}
	if db, ok := retention.RuleDatabase(rule); ok && ownerOf(s.of, db) != "" { // without the rule, its cache could fill the memory
		return s.mayHaveKeys(rule)
	}
	return s.hasChosen() || !s.empty && s.mayHaveKeys(rule)
}

// hasChosen reports whether the target's operator has chosen which keys are protected.
func (s *sharing) hasChosen() bool {
	return len(s.have.Prefixes) > 0 || s.have.Retention.Policy == "noeviction"
}

// mayHaveKeys reports whether a rule may cover keys of the target.
func (s *sharing) mayHaveKeys(rule string) bool {
	used, err := s.target.UsedDatabases()
	if db, ok := retention.RuleDatabase(rule); ok {
		return err != nil || slices.Contains(used, db)
	}
	return err != nil || slices.ContainsFunc(used, func(db int) bool {
		found, err := s.target.HasPrefix(db, rule)
		return found || err != nil
	})
}

// withhold prints the command for an eviction rule instead of sending it.
func (s *sharing) withhold(what, why string, words []string) {
	s.withheld = true
	s.left(what, why+". To restore it anyway, run:\n  "+s.CommandLine(words))
}

func (s *sharing) settings() {
	for _, name := range slices.Sorted(maps.Keys(s.of.Settings)) {
		value := s.of.Settings[name]
		have, set := s.have.Settings[name]
		isPolicy, next := name == "maxmemory-policy", s.eviction
		if isPolicy {
			next.Policy = strings.ToLower(value)
		}
		switch {
		case set && have == value, isPolicy && next.Policy == s.eviction.Policy:
			continue
		case slices.Contains(ownSettings, name):
			s.left("the setting "+name, "this setting is specific to each machine; its value in the backup is "+value)
			continue
		case isPolicy && s.exposes(next, ""):
			s.withhold("the setting "+name, exposesKeys, []string{"CONFIG", "SET", name, value})
			continue
		case isPolicy && s.withheld && s.hasChosen():
			s.withhold("the setting "+name, "without the rules above, a full cache could refuse writes", []string{"CONFIG", "SET", name, value})
			continue
		case set && !s.Replace:
			s.left("the setting "+name, "")
			continue
		}
		if _, err := s.target.Ask("CONFIG", "SET", name, value); err != nil {
			s.left("the setting "+name, load.Reason(err).Error())
		}
	}
}

// defaultUser is the one that clients are without a name. Everybody has it, so it counts as there
// only if somebody has changed it.
const defaultUser = "default"

// end brings the users: last, since the one that restores may be among them.
func (s *sharing) end() error {
	if s.KeysOnly || s.Databases != nil || s.server.Cached == "" {
		return nil
	}
	there := map[string]string{}
	for _, line := range s.have.Users {
		name, rules := userOf(string(line))
		there[name] = rules
	}
	var last []string
	for _, line := range s.of.Users {
		name, rules := userOf(string(line))
		if name == acl.SharedUser && load.ParseUser(string(line)).ReachesAllDatabases() && hasApplications(&s.have) {
			rules += " freedbs"
		}
		old, exists := there[name]
		switch {
		case exists && old == rules:
		case exists && !s.Replace && !(name == defaultUser && strings.Contains(" "+old+" ", " nopass ")):
			s.left("the user "+name, "")
		case exists && passwordless(rules) && !passwordless(old):
			s.left("the user "+name, "restoring this user would allow logins without a password; to allow that, use ACL SETUSER")
		case name == defaultUser:
			last = setUser(name, rules)
		default:
			if _, err := s.target.Ask(setUser(name, rules)...); err != nil {
				return fmt.Errorf("cannot restore ACL user %q: %w", name, load.Reason(err))
			}
		}
	}
	if last != nil {
		s.Notice("restoring the password and permissions of the default user from the backup")
		if _, err := s.target.Ask(last...); err != nil {
			return err
		}
	}

	if s.have.Cluster == "" && hasApplications(s.of) { // a cluster stores its users
		if err := load.SaveUsers(s.target.Ask); err != nil {
			s.Notice(fmt.Sprintf("a restart will remove the restored applications, because the node cannot save its users: %v", load.Reason(err)))
		}
	}
	return nil
}

// passwordless reports whether ACL rules let a user log in without a password.
func passwordless(rules string) bool {
	words := strings.Fields(rules)
	return slices.Contains(words, "nopass") && !slices.Contains(words, "off")
}

func setUser(name, rules string) []string {
	return append([]string{"ACL", "SETUSER", name, "reset"}, strings.Split(rules, " ")...)
}

// userOf reads a line of ACL LIST: user NAME RULES.
func userOf(line string) (name, rules string) {
	name, rules, _ = strings.Cut(strings.TrimPrefix(line, "user "), " ")
	return name, rules
}

// left tells that something of the target stays as it is.
func (s *sharing) left(what, why string) {
	if why == "" {
		why = "the server has a different definition; use --replace to overwrite it"
	}
	s.Notice("did not restore " + what + ": " + why)
}
