//go:build unix

package settings

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/cachedserver/cached/server/config"
)

// table holds the declarations and the default values.
var table = config.New()

func allSettings() (all []config.Setting) {
	for _, chapter := range config.Chapters() {
		all = append(all, chapter.Settings...)
	}
	return all
}

// awkwardText needs quoting or escaping in a configuration file.
var awkwardText = []string{"plain", "two words", `a"b'c\d`, "#hash", "line\nhz 1", "é", "\xff", ""}

// listedValues has the values that cannot be derived from a setting's kind. A key is a list of
// names. $DIR is the test's directory, $PORT a free port and $SECRET a new cluster secret.
var listedValues = map[string][]string{
	// Addresses stay on loopback.
	"bind": {"127.0.0.1 -::1", "127.0.0.1 -127.0.0.2"},
	"http-bind bind-source-addr advertise replica-announce-ip cluster-announce-ip cluster-announce-hostname": {"127.0.0.1"},
	"port-allow tls-port-allow cluster-port-allow bus-port-allow http-port-allow sentinel-port-allow":        {"127.0.0.0/8", "127.0.0.1 ::1", ""},
	"join":      {"127.0.0.1:$PORT"},
	"replicaof": {"127.0.0.1 $PORT"},

	// Paths stay in the test's directory.
	"dir":                        {"$DIR"},
	"unixsocket":                 {"cached.sock"},
	"pidfile":                    {"$DIR/cached.pid"},
	"logfile":                    {"$DIR/cached.log"},
	"include aclfile loadmodule": {"$DIR/empty"},
	"encryption-key-file":        {"$DIR/keys"},
	"dbfilename":                 {"other.rdb", "two words.rdb"},
	"appendfilename appenddirname cluster-config-file": {"other"},
	"tls-ca-cert-dir": {"$DIR/tls"},
	"tls-key-file tls-client-key-file tls-cluster-key-file":                                              {"$DIR/tls/./key.pem", "$DIR/tls/key.pem"},
	"tls-cert-file tls-ca-cert-file tls-client-cert-file tls-cluster-cert-file tls-cluster-ca-cert-file": {"$DIR/tls/./cert.pem", "$DIR/tls/cert.pem"},

	// These settings have a syntax of their own.
	"requirepass masterauth masteruser sentinel-password": awkwardText,
	"cluster-name node-id zone sentinel-master-name":      {"other"},
	"auth-fallback-user":                     {"alice"},
	"cluster-secret":                         {"$SECRET"},
	"user":                                   {"alice on nopass"},
	"rename-command":                         {`KEYS ""`},
	"save":                                   {"3600 1", "900 1 5 100"},
	"partitions":                             {"1", "32"},
	"evict":                                  {"all", ""},
	"evict-db":                               {""}, // a database would change the defaults of other settings
	"strict-keys":                            {"* !cache:", ""},
	"colocate":                               {"bull: session:", ""},
	"unixsocketperm":                         {"700", "770"},
	"tls-protocols":                          {"TLSv1.3", "TLSv1.2 TLSv1.3", ""},
	"notify-keyspace-events":                 {"KEA", "Ex", "Kg$", ""},
	"oom-score-adj-values":                   {"1 2 3", "-2000 0 2000"},
	"shutdown-on-sigint shutdown-on-sigterm": {"save", "nosave now"},
	"latency-tracking-info-percentiles":      {"0 100", "99.99", ""},
	"client-output-buffer-limit":             {"normal 1gb 512mb 60", "pubsub 1.5mb 0 0", "replica 0 0 0"},

	// Other values would disconnect the test, hide the log or make results depend on timing.
	"maxmemory":         {"30mb", "33.5mb", "36Mi"},
	"maxmemory-clients": {"0", "50%", "1gb"},
	"maxclients":        {"100", "500", tooManyClients},
	"timeout dead-after cluster-write-timeout drain-timeout": {"600", "3600"},
	"fill-rate":             {"0", "50mb", "1gb"},
	"tcp-backlog databases": {"32", "1024"},
	"replicas":              {"3", "4", "7"},
	"loglevel":              {"debug", "verbose", "notice"},
}

// tooManyClients is in the range of maxclients, but above every open file limit.
const tooManyClients = "4294967295"

// values returns well-formed values of a setting. It fails for text and lists that are not in
// listedValues, because they might be addresses or paths.
func values(s *config.Setting, rng *rand.Rand) ([]string, error) {
	for names, list := range listedValues {
		if slices.Contains(strings.Fields(names), s.Name) {
			return slices.Clone(list), nil
		}
	}
	switch kind := s.Kind.Name(); {
	case s.Name == "port" || strings.HasSuffix(s.Name, "-port"):
		return []string{"$PORT"}, nil
	case kind == "yes or no":
		return []string{"yes", "no"}, nil
	case kind == "one of":
		return strings.Split(s.Kind.Allowed(), ", "), nil
	case kind == "integer" || kind == "memory" || kind == "seconds":
		limits := reflect.ValueOf(s.Kind)
		low, high := limits.FieldByName("min").Int(), limits.FieldByName("max").Int()
		var list []string
		for _, n := range []int64{low, high, rng.Int64N(10), rng.Int64N(high) >> rng.IntN(48)} {
			list = append(list, strconv.FormatInt(min(max(n, low), high), 10))
		}
		return list, nil
	case kind == "text" && s.State() != config.Honoured:
		return slices.Clone(awkwardText), nil
	}
	return nil, fmt.Errorf("cannot generate values for %s: add it to listedValues", s.Name)
}

// keptAtRestart lists the restart-only settings whose edit is checked and then undone. All other
// such edits must take effect at the next restart.
var keptAtRestart = strings.Fields(
	// They select another node, cluster or dataset.
	"cluster-enabled join bootstrap-expect partitions colocate cluster-name node-id replicaof tls-cluster databases " +
		"dir dbfilename appendfilename appenddirname " +
		// They change how the test reaches the node.
		"bus-port http-auth http-tls logfile aclfile supervised")

// refusal returns part of the message with which a change must be refused, or "" if the change
// must be accepted.
func (r *runner) refusal(how action, s *config.Setting, value string) string {
	changed := value != r.want[s.Name]
	switch {
	case how == set && s.FileOnly:
		return "Unknown option"
	case how == set && s.Fixed:
		return "immutable"
	case how == set && s.Protected && r.want["enable-protected-configs"] == "no":
		return "protected"
	case s.State() == config.Refused && changed:
		return "not supported"
	case s.Name == "replicaof" && r.clustered():
		return "cannot replicate"
	case how == reload && (s.Fixed || s.Protected):
		return needsRestart
	case r.clustered() && !s.Local && !utf8.ValidString(value):
		return "UTF-8"
	case s.Name == "maxclients" && value == tooManyClients:
		return "open file limit"
	case changed && r.clustered() && slices.Contains([]string{"bind", "port", "tls-port", "appendonly", "cluster-secret"}, s.Name):
		return "restart"
	}
	return ""
}

const needsRestart = "require a restart"
