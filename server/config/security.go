package config

import "errors"

func securitySettings() []Setting {
	return []Setting{
		{Name: "protected-mode", Kind: Bool(), Default: "yes", Common: true,
			Doc: "Restricts the node to loopback addresses when no authentication is configured. To listen on non-loopback addresses, require a password or a client certificate."},
		{Name: "requirepass", Kind: password("a password, or empty for none"), Secret: true, Common: true,
			Doc: "Password that clients must send with AUTH or HELLO. If empty, no password is required."},
		{Name: "auth-fallback-user", Kind: Text("a user name, or empty for none"), Ours: true,
			Doc: "ACL user whose password also works without a user name. If a client names no user or \"default\", and the default user does not accept its password, the node tries this user."},
		{Name: "rename-command", Kind: linesKind{`a command followed by ""`, 2, onlyDisables}, FileOnly: true, Fixed: true,
			Doc: "Disables a command for this node's clients and scripts, which get an unknown command error. In a cluster, use the same lines on every node. Commands cannot be given another name."},
		{Name: "user", Kind: Lines("an ACL user and its rules", 0), FileOnly: true, Fixed: true, Secret: true,
			Doc: "Defines an ACL user with the syntax of ACL SETUSER. You cannot use both this setting and \"aclfile\"."},
		{Name: "aclfile", Kind: Text("a path"), Fixed: true,
			Doc: "File that defines ACL users. The node reads the file at startup and on ACL LOAD. ACL SAVE writes the file. A relative path is resolved against the \"dir\" directory."},
		{Name: "acl-pubsub-default", Kind: Enum("allchannels", "resetchannels"), Default: "resetchannels",
			Doc: "Default channel permissions of a new ACL user."},
		{Name: "acllog-max-len", Kind: Int(0, maxInt64), Default: "128",
			Doc: "Maximum number of ACL LOG entries."},
		{Name: "enable-protected-configs", Kind: Enum("no", "yes", "local"), Default: "no", Fixed: true,
			Doc: "Whether CONFIG SET can change the \"dir\" and \"dbfilename\" settings. With the value \"local\", only clients on the same machine can change them."},
		{Name: "enable-debug-command", Kind: Enum("no", "yes", "local"), Default: "no", Fixed: true,
			Doc: "Whether clients can run the DEBUG command. With the value \"local\", only clients on the same machine can run it."},
		{Name: "enable-module-command", Kind: Enum("no", "yes", "local"), Default: "no", Fixed: true, NoEffect: "modules are not supported"},
		{Name: "loadmodule", Kind: Lines("a path and arguments", 0), FileOnly: true, Fixed: true,
			Doc:     "Loads a Redis module.",
			Refused: "Redis modules are C libraries and cannot be loaded; remove the line. JSON and Bloom filter commands are built in"},
	}
}

func onlyDisables(words []string) error {
	if words[1] != "" {
		return selfExplanatory{errors.New(`commands cannot be renamed; disable the command with the name "", or restrict it with ACL rules`)}
	}
	return nil
}

type passwordKind struct{ textKind }

// password is one word of any bytes.
func password(hint string) Kind { return passwordKind{textKind{hint}} }

func (passwordKind) parse(words []string, _ env) (*Value, error) {
	w, err := single(words)
	if err != nil {
		return nil, err
	}
	return &Value{text: w, written: w}, nil
}
