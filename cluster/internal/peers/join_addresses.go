package peers

import (
	"context"
	"net"
	"strconv"
	"strings"

	"github.com/cachedserver/cached/cluster/internal/wire"
	"github.com/cachedserver/cached/internal/errtext"
	"github.com/cachedserver/cached/internal/textfile"
)

// DefaultBusPort is where a host of the join list is asked that names no port.
const DefaultBusPort = 16379

// JoinAddresses turns the join list into addresses, looked up anew each time: names
// change what they stand for. An entry is host[:port], a SRV name (_x._tcp.domain)
// or file:PATH, which lists such entries.
func (d *Directory) JoinAddresses() []string {
	ctx, cancel := context.WithTimeout(d.proc.Context(), wire.JoinTimeout)
	defer cancel()
	addrs, err := LookUp(ctx, net.DefaultResolver, d.options.Join, d.options.JoinPort)
	d.logUnreadJoins(err)
	return addrs
}

// logUnreadJoins logs what is of no use in the join list, once as long as it stays the same.
func (d *Directory) logUnreadJoins(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if was := d.unread.Swap(&text); text != "" && (was == nil || *was != text) {
		d.log.Warn("cannot get addresses from a file or DNS name in --join; skipping it", "why", text)
	}
}

// resolver is where the names of a join list are looked up.
type resolver interface {
	LookupHost(ctx context.Context, host string) (addrs []string, err error)
	LookupSRV(ctx context.Context, service, proto, name string) (cname string, records []*net.SRV, err error)
}

// LookUp turns a join list into addresses; err tells of what could not be read or found.
func LookUp(ctx context.Context, dns resolver, join []string, joinPort int) (addrs []string, err error) {
	for _, entry := range join {
		entries := []string{entry}
		if path, isFile := strings.CutPrefix(entry, "file:"); isFile {
			var fault error
			entries, fault = textfile.ReadList(path)
			err = errtext.Join(err, fault)
		}
		for _, entry := range entries {
			more, fault := resolve(ctx, dns, entry, joinPort)
			addrs, err = append(addrs, more...), errtext.Join(err, fault)
		}
	}
	return addrs, err
}

// resolve looks up one entry. A name that is not found stays as it is: perhaps the
// network resolves it by itself.
func resolve(ctx context.Context, dns resolver, entry string, joinPort int) ([]string, error) {
	if strings.HasPrefix(entry, "_") {
		return resolveService(ctx, dns, entry)
	}
	host, port, err := net.SplitHostPort(entry)
	ports := []string{port}
	if err != nil {
		host, ports = strings.Trim(entry, "[]"), []string{strconv.Itoa(DefaultBusPort)}
		if joinPort != 0 && joinPort != DefaultBusPort {
			ports = append(ports, strconv.Itoa(joinPort))
		}
	}
	hosts := []string{host}
	if net.ParseIP(host) == nil {
		if ips, err := dns.LookupHost(ctx, host); err == nil { // otherwise dialling reports the error
			hosts = ips
		}
	}
	var addrs []string
	for _, port := range ports {
		for _, host := range hosts {
			addrs = append(addrs, net.JoinHostPort(host, port))
		}
	}
	return addrs, nil
}

func resolveService(ctx context.Context, dns resolver, name string) (addrs []string, err error) {
	_, records, err := dns.LookupSRV(ctx, "", "", name)
	for _, r := range records {
		addrs = append(addrs, net.JoinHostPort(strings.TrimSuffix(r.Target, "."), strconv.Itoa(int(r.Port))))
	}
	return addrs, err
}
