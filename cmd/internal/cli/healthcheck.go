package cli

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server"
	"github.com/cachedserver/cached/server/config"
)

func newHealthcheckCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "healthcheck [--running | [FILE] [--SETTING VALUE ...]]",
		Short: "Check that the local node is alive (for containers without curl)",
		Long: `Request /livez from the local node, or send it PING if http-port is 0. Pass the same settings
and environment as for cached serve, or --running. The exit code is 1 if the check fails.`,
		DisableFlagParsing: true,
		ValidArgsFunction:  completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			if asksForHelp(args) {
				return cmd.Help()
			}
			cfg := config.New()
			var err error
			if slices.Equal(args, []string{"--running"}) {
				err = loadRunningNode(cfg)
			} else {
				err = cfg.Load(args, os.Environ(), cmd.InOrStdin())
			}
			if err != nil {
				return err
			}
			server.ResolvePorts(cfg)
			if url := healthOf(cfg); url != "" {
				return lives(url)
			}
			return pingNode(cfg)
		},
	}
	// Declared for the help only: flag parsing is off, because values of settings may begin with a dash.
	cmd.Flags().Bool("running", false, "use the settings of the node that runs in this container (Linux only)")
	return cmd
}

const healthTimeout = 3 * time.Second

// localAddr returns the address at which to reach a port that listens on a word of bind.
func localAddr(bind string, port int) string {
	host := strings.Trim(strings.TrimPrefix(bind, "-"), "[]")
	switch addr, err := netip.ParseAddr(host); {
	case host == "*" || err == nil && addr.IsUnspecified() && addr.Is4():
		host = "127.0.0.1"
	case host == "::*" || err == nil && addr.IsUnspecified():
		host = "::1"
	}
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// healthOf returns the URL of /livez for a node with these settings, or "" if it has no HTTP port.
func healthOf(cfg *config.Config) string {
	port, _ := cfg.HTTPPort()
	if port == 0 {
		return ""
	}
	scheme := "http"
	if cfg.Bool("http-tls") {
		scheme = "https"
	}
	return scheme + "://" + localAddr(cfg.HTTPBind(), port) + "/livez"
}

// lives asks for a page that answers 200 while all is well.
func lives(url string) error {
	c := http.Client{Timeout: healthTimeout, Transport: &http.Transport{
		// The certificate has the name by which others know the node.
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // nothing secret is sent or believed
	}}
	answer, err := c.Get(url)
	if err != nil {
		return fmt.Errorf("no response from %s: %w", url, networkError{err})
	}
	defer answer.Body.Close() //nolint:errcheck // it was only read
	if answer.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<10))
		return fmt.Errorf("%s returned %s: %s", url, answer.Status, strings.TrimSpace(string(text)))
	}
	return nil
}
