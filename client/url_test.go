package client

import (
	"fmt"
	"strings"
	"testing"
)

func TestURLsOfGoRedis(t *testing.T) {
	for in, want := range map[string]string{
		"redis://h/1?db=2":                              "db=2 ",
		"REDIS://h:/1/":                                 "[h:6379] db=1 ",
		"redis:///4":                                    "[127.0.0.1:6379] db=4 ",
		"redis://h?addr=i:1&addr=j:2":                   "[h:6379 i:1 j:2] ",
		"redis://:a?b/c@h?db=1":                         `db=1 pass="a?b/c"`,
		"unix:///run/a%20b.sock?db=5":                   "[/run/a b.sock] db=5 ",
		"redis://h?dial_timeout=3&read_timeout=50ms":    "dial=3s command=50ms ",
		"redis://h?dial_timeout=-1&read_timeout=-1":     "dial=2s command=8760h0m0s ",
		"redis://h?write_timeout=9s&read_timeout=1s":    "command=9s ",
		"redis://h?write_timeout=1s&db=&protocol=2":     "command=3s ",
		"redis://h?max_retries=-1":                      "retry={1 ",
		"redis://h?max_retries=5&max_retry_backoff=1":   "retry={6 5ms 1s ",
		"redis://h?read_only=true":                      "from=-1 ",
		"redis://h?route_by_latency=1&route_randomly=1": "from=-2 ",
		"rediss://h":                                    `tls="h",false`,
		"rediss://h?skip_verify=true":                   `tls="h",true`,
		"rediss://h?tls_verify_node_host=1":             `tls="",false`,

		"redis://h?password=secret":                    `unknown option "password"; remove it, or use one of addr, `,
		"redis://h?dial_timeout=x":                     `option dial_timeout: "x" is not a duration`,
		"redis://h?db=-1":                              `database "-1"`,
		"redis://h?skip_verify=1":                      "requires a rediss://",
		"redis://h?ssl_ca_certs=ca.crt":                "requires a rediss://",
		"rediss://h?ssl_ca_certs=absent.crt":           "cannot read the CA file: open absent.crt",
		"rediss://h?ssl_ca_certs=url.go":               "url.go contains no PEM certificate",
		"rediss://h?ssl_ca_certs=ca.crt&skip_verify=1": "remove one of the two options",
		"redis://h?db=%zz":                             "malformed",
		"unix://":                                      "use unix:///path",
		"unix://:secret@relative":                      "use unix:///path",
	} {
		u, err := parseURL(in)
		got := fmt.Sprint(err)
		if err == nil {
			o := defaults()
			for _, set := range u.options {
				set(&o)
			}
			got = fmt.Sprintf("%v db=%d pass=%q dial=%v command=%v retry=%v from=%d tls=%q,%v", u.addrs, u.db, u.pass,
				o.dialTimeout, o.timeout, o.retry, o.readFrom, u.tlsConfig().ServerName, u.tlsConfig().InsecureSkipVerify)
		}
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: got %s, want %s", in, got, want)
		}
	}
}
