package platform

import (
	"strings"
	"testing"
)

func testPackage(t *testing.T) {
	defer func() {
		if t.Failed() {
			t.Log(sh(t, "journalctl -u cached -n 40"))
		}
	}()
	const install, mainPID = "dpkg -i cached_1_amd64.deb", "systemctl show -P MainPID cached"
	configure := func(line string) { sh(t, `echo "$1" >>/etc/cached/cached.conf`, line) }
	fails := func(script string) {
		t.Helper()
		if _, err := try(script); err == nil {
			t.Fatalf("%s succeeded", script)
		}
	}
	logged := func(priority, text string) {
		t.Helper()
		awaitScript(t, `journalctl -t cached -p "$1..$1" | grep -F "$2"`, priority, text)
	}

	t.Log("install and reload")
	sh(t, install)
	c := dial(t, 6380)
	c.do("SET", "key", "kept")
	configure("maxmemory 100mb")
	sh(t, "systemctl reload cached")
	c.awaitMaxmemory(100 << 20)
	logged("info", "settings have changed")

	t.Log("reload an invalid file")
	configure("maxmemory plenty")
	fails("systemctl reload cached")
	sh(t, "kill -HUP $("+mainPID+")")
	logged("warning", "cannot reload the configuration")
	sh(t, "sed -i /plenty/d /etc/cached/cached.conf")

	t.Log("rewrite the file and upgrade")
	c.do("CONFIG", "SET", "save", "3600 1")
	c.do("CONFIG", "REWRITE")
	before := sh(t, mainPID)
	sh(t, install)
	if sh(t, mainPID) == before {
		t.Error("the upgrade did not restart the service")
	}
	contains(t, string(dial(t, 6380).do("GET", "key").Str), "kept")

	t.Log("use read-only directories, and follow the advice")
	sh(t, "install -d -o cached /srv/data /srv/log")
	configure("dir /srv/data\nappendonly yes\ncluster-enabled yes\nlogfile /srv/log/cached.log")
	fails("systemctl restart cached")
	sh(t, "systemctl stop cached")
	advice := []string{"ReadWritePaths=/srv/data", "ReadWritePaths=/srv/log"}
	for _, line := range advice {
		logged("err", line+" ")
	}
	sh(t, `printf '[Service]\n%s\n' "$1" | systemctl edit --stdin cached; systemctl start cached`, strings.Join(advice, "\n"))
	sh(t, "systemctl reload cached; grep -q '^{' /srv/log/cached.log")

	t.Log("purge")
	sh(t, "dpkg --purge cached; test ! -e /var/lib/cached")
	fails("systemctl is-active cached")
}
