package cli

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/cachedserver/cached/server/config"
)

func newHealthcheckCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "healthcheck [FILE] [--SETTING VALUE ...]",
		Short: "Check that the local node is alive (for containers without curl)",
		Long: `Request /livez from the local node. Pass the same settings and environment as for cached
serve. The exit code is 1 if the check fails.`,
		DisableFlagParsing: true,
		ValidArgsFunction:  completeSettings,
		RunE: func(cmd *cobra.Command, args []string) error {
			if asksForHelp(args) {
				return cmd.Help()
			}
			cfg := config.New()
			if err := cfg.Load(args, os.Environ(), cmd.InOrStdin()); err != nil {
				return err
			}
			url, err := healthOf(cfg)
			if err != nil {
				return err
			}
			return lives(url)
		},
	}
}

// healthOf returns where a node with these settings says whether it lives.
func healthOf(cfg *config.Config) (url string, err error) {
	port, _ := cfg.HTTPPort()
	if port == 0 {
		return "", errors.New("cannot request /livez because HTTP is disabled (http-port is 0). Set http-port to a free port and restart the node")
	}
	host := strings.TrimPrefix(cfg.HTTPBind(), "-")
	switch addr, err := netip.ParseAddr(host); {
	case host == "*" || err == nil && addr.IsUnspecified() && addr.Is4():
		host = "127.0.0.1"
	case err == nil && addr.IsUnspecified():
		host = "::1"
	}
	scheme := "http"
	if cfg.Bool("http-tls") {
		scheme = "https"
	}
	return scheme + "://" + net.JoinHostPort(host, strconv.Itoa(port)) + "/livez", nil
}

// lives asks for a page that answers 200 while all is well.
func lives(url string) error {
	c := http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{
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
