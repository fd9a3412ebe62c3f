package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
)

const (
	defaultHost = "127.0.0.1"
	defaultPort = "6379"
	defaultAddr = defaultHost + ":" + defaultPort
)

// endpoint is a parsed server address. Fields that the address omits are empty.
type endpoint struct {
	host, port     string
	user, password string
	tls            bool
	database       uint64
	hasDatabase    bool
}

// parseEndpoint parses a host, a port, host:port or a URL. Its errors never quote the text,
// because any part of a malformed URL may be a password.
func parseEndpoint(text string) (e endpoint, err error) {
	if scheme, rest, ok := strings.Cut(text, "://"); ok {
		return parseURL(scheme, rest)
	}
	if _, err := strconv.ParseUint(text, 10, 64); err == nil {
		text = ":" + text
	}
	e.host, e.port, err = splitHostPort(text)
	return e, err
}

// parseURL follows redis-cli, which differs from net/url in two ways: credentials without a
// colon are a password, and a password may contain unescaped characters such as / and #.
func parseURL(scheme, rest string) (e endpoint, err error) {
	switch strings.ToLower(scheme) {
	case "redis", "valkey":
	case "rediss", "valkeys":
		e.tls = true
	default:
		return e, errors.New("the URL must start with redis:// or rediss://")
	}
	if at := strings.LastIndexByte(rest, '@'); at >= 0 {
		user, password, ok := strings.Cut(rest[:at], ":")
		if !ok {
			user, password = "", user
		}
		if e.user, err = url.PathUnescape(user); err == nil {
			e.password, err = url.PathUnescape(password)
		}
		if err != nil {
			return e, errors.New("the URL's credentials contain an invalid escape: write a percent sign as %25")
		}
		rest = rest[at+1:]
	}
	if strings.Contains(rest, "?") {
		return e, errors.New("query parameters in the URL are not supported")
	}
	hostPort, path, _ := strings.Cut(rest, "/")
	if e.database, err = strconv.ParseUint(cmp.Or(path, "0"), 10, 31); err != nil {
		return e, errors.New("the URL's path must be a database number")
	}
	e.hasDatabase = path != ""
	e.host, e.port, err = splitHostPort(hostPort)
	return e, err
}

// splitHostPort is like net.SplitHostPort, but the port is optional.
func splitHostPort(text string) (host, port string, err error) {
	if host, port, err = net.SplitHostPort(text); err != nil {
		host = strings.Trim(text, "[]")
	}
	ip, _, _ := strings.Cut(host, "%")
	if strings.ContainsAny(text, "@/") || strings.Contains(host, ":") && net.ParseIP(ip) == nil {
		return "", "", errors.New("expected host:port or redis://[[user]:password@]host[:port]")
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return "", "", errors.New("the port must be a number from 1 to 65535")
	}
	return host, port, nil
}

// addressFlag is the value of --addr and -u. Set does not validate the text, because pflag
// prints invalid values; resolveTarget does.
type addressFlag struct{ target *target }

func (f addressFlag) String() string { return f.target.addr }
func (f addressFlag) Type() string   { return "string" }

// Set implements pflag.Value.
func (f addressFlag) Set(text string) error {
	f.target.addr = text
	return nil
}

// resolveTarget applies --port and the profile, and reduces a subcommand's address to host:port, which is safe to print.
func resolveTarget(cmd *cobra.Command, _ []string) error {
	t := targetOf(cmd)
	if t == nil {
		return nil
	}
	if !cmd.Flags().Changed("addr") && !cmd.Flags().Changed("uri") {
		t.addr = ""
	}
	e, err := parseEndpoint(t.addr)
	if err != nil {
		return fmt.Errorf("invalid address: %w", err)
	}
	// A benchmark always runs in database 0.
	if e.hasDatabase && !slices.Contains(takeDatabase, cmd.CommandPath()) && (cmd.Name() != "bench" || e.database != 0) {
		return errURLDatabase
	}
	if cmd.Flags().Changed("port") {
		e.port = strconv.Itoa(int(t.port))
	}
	t.setEndpoint(e)
	t.root = cmd.Root()
	if t.askPass {
		if t.pass, err = readPassword(streamsOf(cmd)); err != nil {
			return err
		}
	}
	return t.loadProfile(cmd.Flags())
}

// targetOf returns the node that a subcommand connects to, or nil if it has no connection flags.
func targetOf(cmd *cobra.Command) *target {
	if flag := cmd.Flags().Lookup("addr"); flag != nil {
		return flag.Value.(addressFlag).target
	}
	return nil
}

// takeDatabase lists the subcommands that honour the database in --addr. All others refuse it.
var takeDatabase = []string{"cached backup", "cached delete", "cached explain", "cached import-rdb", "cached restore"}

var errURLDatabase = errors.New("this subcommand cannot select a database: remove the database number from the URL")

func (t *target) setEndpoint(e endpoint) {
	t.endpoint = e
	t.addr = e.addr()
}

// addr returns host:port, with defaults for the omitted parts.
func (e endpoint) addr() string {
	return net.JoinHostPort(cmp.Or(e.host, defaultHost), cmp.Or(e.port, defaultPort))
}

var urlCredentials = regexp.MustCompile(`(?i)((?:redis|valkey)s?://)[^\[\s].*@`)

// redactURLs hides the credentials in an error message that quotes a misplaced URL.
func redactURLs(err error) string {
	return urlCredentials.ReplaceAllString(err.Error(), "${1}xxxxx@")
}

// subcommandFirst moves connection flags behind the subcommand, so that redis-cli's order
// also works: cached -p 7000 status.
func subcommandFirst(root *cobra.Command, args []string) []string {
	flags := connection(root)
	for i := 0; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			if i > 0 && slices.ContainsFunc(root.Commands(), func(c *cobra.Command) bool { return c.Name() == args[i] }) {
				return slices.Concat(args[i:i+1], args[:i], args[i+1:])
			}
			break
		}
		name, _, hasValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		flag := flags.Lookup(name)
		if len(name) == 1 {
			flag = flags.ShorthandLookup(name)
		}
		if flag == nil {
			break
		}
		if !hasValue && flag.NoOptDefVal == "" {
			i++
		}
	}
	return args
}
