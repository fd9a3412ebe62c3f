package cli

import (
	"fmt"
	"net"
	"regexp"
	"slices"

	"github.com/cachedserver/cached/server/config"
)

// accessSetting matches the settings that decide whether a client can connect and log in.
var accessSetting = regexp.MustCompile(`^tls-|-allow$|^(bind|port|requirepass|protected-mode|maxclients)$`)

// verifyAccess checks that the caller can still open a connection to a node after a change to access.
// It uses the new port and password if the change sets them.
func (c *configSet) verifyAccess(p *nodePlan) error {
	if c.allowLockout || !slices.ContainsFunc(p.Steps, func(s config.Step) bool { return accessSetting.MatchString(s.Name) }) {
		return nil
	}
	t, portSetting := *p.node.conn.target, "port"
	if t.usesTLS() {
		portSetting = "tls-port"
	}
	passwords := []string{t.pass}
	for i, s := range p.Steps {
		switch host, port, _ := net.SplitHostPort(t.addr); {
		case s.Name == portSetting && s.Old == port && s.Number != 0:
			t.addr = net.JoinHostPort(host, fmt.Sprint(s.Number))
		case s.Name == "requirepass" && (t.username() == "" || t.username() == "default"):
			passwords = []string{c.pairs[2*i+1], t.pass} // the node may not have received the new one yet
		}
	}
	var err error
	for _, password := range passwords {
		if err = tryLogin(t, password); err == nil {
			return nil
		}
	}
	return fmt.Errorf("the change would lock you out of %s: %w\nConnect with options that work after the change, or add --allow-lockout", p.Node, err)
}

func tryLogin(t target, password string) error {
	t.ignoreEnvironment, t.passwordFile, t.pass, t.endpoint.password = true, "", password, password
	a, err := t.dial()
	if err != nil {
		return err
	}
	defer a.close()
	_, err = a.ask("NODE", "CONFIG")
	return err
}
