package steadystate

import (
	"crypto/sha1"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/cachedserver/cached/protocol"
)

// A backend runs a pipeline on one database of the server or of the model.
type backend func(calls ...[]string) []protocol.Reply

// A page is a cached value with its tags.
type page struct {
	number int
	key    string
	tags   []string // the page's own tag, and the tag of its category
	body   string
}

// A library sends the commands of a framework's cache. The pages of one call belong to concurrent requests, so their
// commands share pipelines.
type library interface {
	// read returns the cached body of each page, or "" for a miss.
	read(do backend, pages []page) []string
	// write stores pages that the last read has missed.
	write(do backend, pages []page)
	// invalidate invalidates a tag. A library without tags deletes the keys instead.
	invalidate(do backend, tag string, keys []string)
}

// A framework is a library with a name.
type framework struct {
	name string
	new  func() library
}

var frameworks = []framework{
	{"rails", func() library { return untagged{} }},
	{"django", func() library { return untagged{prefix: ":1:", options: []string{"PX", "86400000"}} }},
	{"symfony", func() library { return symfony{} }},
	{"laravel8", func() library { return new(laravel8) }},
	{"laravel10", func() library { return laravel10{} }},
	{"drupal", func() library { return new(drupal) }},
	{"magento", func() library { return magento{} }},
}

// day is a TTL in seconds that outlasts the test.
const day = "86400"

func call(words ...string) []string { return words }

func each[T, U any](list []T, f func(T) U) []U {
	mapped := make([]U, len(list))
	for i, item := range list {
		mapped[i] = f(item)
	}
	return mapped
}

func texts(replies []protocol.Reply) []string {
	return each(replies, func(r protocol.Reply) string { return string(r.Str) })
}

func prefixed(prefix string, names []string) []string {
	return each(names, func(name string) string { return prefix + name })
}

// scan returns all elements that SSCAN or ZSCAN finds.
func scan(do backend, command, key string) (elements []string) {
	for cursor, more := "0", true; more; more = cursor != "0" {
		reply := do(call(command, key, cursor, "MATCH", "*", "COUNT", "1000"))[0]
		cursor, elements = string(reply.Elems[0].Str), append(elements, texts(reply.Elems[1].Elems)...)
	}
	return elements
}

func deleteKeys(do backend, keys ...string) {
	if len(keys) > 0 {
		do(append(call("DEL"), keys...))
	}
}

// untagged is Rails's RedisCacheStore, which sets no TTL by default, or django-redis.
type untagged struct {
	prefix  string
	options []string // of SET
}

func (u untagged) read(do backend, pages []page) []string {
	return texts(do(each(pages, func(p page) []string { return call("GET", u.prefix+p.key) })...))
}

func (u untagged) write(do backend, pages []page) {
	do(each(pages, func(p page) []string { return append(call("SET", u.prefix+p.key, p.body), u.options...) })...)
}

func (u untagged) invalidate(do backend, _ string, keys []string) {
	deleteKeys(do, prefixed(u.prefix, keys)...)
}

// symfony is Symfony's RedisTagAwareAdapter, which keeps a set of keys per tag.
type symfony struct{}

const (
	symfonyTags = "app:\x00tags\x00"
	symfonyTTL  = "8640000"

	// symfonyInvalidation runs the commands of Symfony's script for a set that fits into one step of its scan.
	symfonyInvalidation = `
		local tag, rest = KEYS[1], '{' .. KEYS[1] .. '}' .. KEYS[1]
		local keys = redis.call('SSCAN', tag, 0, 'COUNT', 5000)[2]
		for i = 1, #keys do redis.call('DEL', keys[i]) end
		if keys[1] then redis.call('SREM', tag, unpack(keys)) end
		redis.call('SUNIONSTORE', rest, tag)
		redis.call('DEL', tag)
		return redis.call('SSCAN', rest, 0, 'COUNT', 5000)`
)

func (symfony) read(do backend, pages []page) []string {
	replies := do(each(pages, func(p page) []string { return call("MGET", "app:"+p.key) })...)
	bodies := each(replies, func(r protocol.Reply) string { return string(r.Elems[0].Str) })

	// Symfony recomputes some hits early, and does not add their known tags again. It sends SETEX, which loses the tags
	// if the page has disappeared since the read. XX keeps that race of the library out of the test.
	if bodies[0] != "" {
		do(call("SET", "app:"+pages[0].key, pages[0].body, "EX", symfonyTTL, "XX"))
	}
	return bodies
}

func (symfony) write(do backend, pages []page) {
	var calls [][]string
	for _, p := range pages {
		calls = append(calls, call("SETEX", "app:"+p.key, symfonyTTL, p.body))
		for _, tag := range p.tags {
			calls = append(calls, call("SADD", symfonyTags+tag, "app:"+p.key))
		}
	}
	do(calls...)
}

func (symfony) invalidate(do backend, tag string, _ []string) {
	do(call("EVAL", symfonyInvalidation, "1", symfonyTags+tag, ""))
}

const laravelPrefix = "laravel_cache:"

// laravelKey returns the key of a page, which depends on the IDs of its tags.
func laravelKey(p page, ids []string) string {
	return fmt.Sprintf("%x:%s", sha1.Sum([]byte(strings.Join(ids, "|"))), p.key)
}

// laravel8 is the tagged cache up to Laravel 9. A tag has a string with a unique ID, and a set of keys under that ID.
type laravel8 struct {
	ids    map[string]string // by tag, from the last lookUp
	issued int
}

func (*laravel8) idKey(tag string) string { return laravelPrefix + "tag:" + tag + ":key" }

// lookUp reads the IDs of tags, and creates the missing ones.
func (l *laravel8) lookUp(do backend, tags []string) {
	l.ids = map[string]string{}
	var created [][]string
	for i, id := range texts(do(each(tags, func(tag string) []string { return call("GET", l.idKey(tag)) })...)) {
		if l.ids[tags[i]] != "" {
			continue
		}
		if id == "" {
			l.issued++
			id = fmt.Sprintf("65a1f%017x", l.issued)
			created = append(created, call("SET", l.idKey(tags[i]), `s:22:"`+id+`";`))
		} else {
			id = strings.Split(id, `"`)[1]
		}
		l.ids[tags[i]] = id
	}
	do(created...)
}

func (l *laravel8) key(p page) string {
	return laravelPrefix + laravelKey(p, each(p.tags, func(tag string) string { return l.ids[tag] }))
}

func (l *laravel8) read(do backend, pages []page) []string {
	var tags []string
	for _, p := range pages {
		tags = append(tags, p.tags...)
	}
	l.lookUp(do, tags)
	return texts(do(each(pages, func(p page) []string { return call("GET", l.key(p)) })...))
}

func (l *laravel8) write(do backend, pages []page) {
	var references [][]string
	for _, p := range pages {
		for _, tag := range p.tags {
			references = append(references, call("SADD", laravelPrefix+l.ids[tag]+":standard_ref", l.key(p)))
		}
	}
	do(references...)
	do(each(pages, func(p page) []string { return call("SETEX", l.key(p), day, p.body) })...)
}

func (l *laravel8) invalidate(do backend, tag string, _ []string) {
	l.lookUp(do, []string{tag})
	for _, set := range prefixed(laravelPrefix+l.ids[tag], []string{":forever_ref", ":standard_ref"}) {
		deleteKeys(do, scan(do, "SSCAN", set)...)
		deleteKeys(do, set)
	}
	deleteKeys(do, l.idKey(tag))
}

// laravel10 is the tagged cache since Laravel 10. A tag has a sorted set of keys, scored by their expiry.
type laravel10 struct{}

func (laravel10) id(tag string) string { return "tag:" + tag + ":entries" }

func (l laravel10) key(p page) string { return laravelKey(p, each(p.tags, l.id)) }

func (l laravel10) read(do backend, pages []page) []string {
	return texts(do(each(pages, func(p page) []string { return call("GET", laravelPrefix+l.key(p)) })...))
}

func (l laravel10) write(do backend, pages []page) {
	expiry := fmt.Sprint(time.Now().Add(24 * time.Hour).Unix())
	var entries [][]string
	for _, p := range pages {
		for _, tag := range p.tags {
			entries = append(entries, call("ZADD", laravelPrefix+l.id(tag), expiry, l.key(p)))
		}
	}
	do(entries...)
	do(each(pages, func(p page) []string { return call("SETEX", laravelPrefix+l.key(p), day, p.body) })...)
}

func (l laravel10) invalidate(do backend, tag string, _ []string) {
	var keys []string
	for i, element := range scan(do, "ZSCAN", laravelPrefix+l.id(tag)) {
		if i%2 == 0 {
			keys = append(keys, laravelPrefix+element)
		}
	}
	deleteKeys(do, keys...)
	deleteKeys(do, laravelPrefix+l.id(tag))
}

// drupal is Drupal's Redis module. A tag has a counter of its invalidations, and a page is a hash that is valid while
// it holds the sum of its counters.
type drupal struct {
	checksums map[int]string // by page, from the last read
	revisions int
}

const (
	drupalPages = "drupal.redis.10.3.1..5f1c9a7e3b2d4c6f8a0e1d3b5c7f9a2e:render:"
	drupalTags  = "drupal.redis.10.3.1..5f1c9a7e3b2d4c6f8a0e1d3b5c7f9a2e:cachetags:"

	// drupalOtherTags is the number of tags that an edit invalidates although no cached page has them, such as those of
	// its paragraphs and files. Their counters accumulate.
	drupalOtherTags = 8
)

func (d *drupal) read(do backend, pages []page) []string {
	hashes := do(each(pages, func(p page) []string { return call("HGETALL", drupalPages+p.key) })...)
	counters := do(each(pages, func(p page) []string {
		return append(call("MGET", drupalTags+"x-redis-bin:render"), prefixed(drupalTags, p.tags)...)
	})...)

	d.checksums = map[int]string{}
	bodies := make([]string, len(pages))
	for i, p := range pages {
		sum := 0
		for _, counter := range texts(counters[i].Elems) {
			n, _ := strconv.Atoi(counter) // a missing counter is 0
			sum += n
		}
		d.checksums[p.number] = strconv.Itoa(sum)

		fields := map[string]string{}
		for rest := texts(hashes[i].Elems); len(rest) > 0; rest = rest[2:] {
			fields[rest[0]] = rest[1]
		}
		if fields["checksum"] == d.checksums[p.number] {
			bodies[i] = fields["data"]
		}
	}
	return bodies
}

func (d *drupal) write(do backend, pages []page) {
	created := fmt.Sprint(time.Now().Unix(), ".001")
	var calls [][]string
	for _, p := range pages {
		calls = append(calls,
			call("HMSET", drupalPages+p.key, "cid", p.key, "created", created, "expire", "-1", "tags", strings.Join(p.tags, " "),
				"valid", "1", "checksum", d.checksums[p.number], "data", p.body, "serialized", "0"),
			call("EXPIRE", drupalPages+p.key, "31536000"))
	}
	do(calls...)
}

func (d *drupal) invalidate(do backend, tag string, _ []string) {
	calls := [][]string{call("MULTI"), call("INCR", drupalTags+tag)}
	for range drupalOtherTags {
		d.revisions++
		calls = append(calls, call("INCR", fmt.Sprint(drupalTags, "paragraph:", d.revisions)))
	}
	do(append(calls, call("EXEC"))...)
}

// magento is Cm_Cache_Backend_Redis without Lua. A page is a hash, a tag has a set of pages, and one more set lists
// the tags.
type magento struct{}

func (magento) read(do backend, pages []page) []string {
	return texts(do(each(pages, func(p page) []string { return call("HGET", "zc:k:"+p.key, "d") })...))
}

func (magento) write(do backend, pages []page) {
	// The backend looks for tags to remove, but a page's tags never change here.
	do(each(pages, func(p page) []string { return call("HGET", "zc:k:"+p.key, "t") })...)

	modified := fmt.Sprint(time.Now().Unix())
	var calls [][]string
	for _, p := range pages {
		// Every other page has no lifetime.
		infinite := p.number % 2
		calls = append(calls, call("MULTI"),
			call("HMSET", "zc:k:"+p.key, "d", p.body, "t", strings.Join(p.tags, ","), "m", modified, "i", strconv.Itoa(infinite)))
		if infinite == 0 {
			calls = append(calls, call("EXPIRE", "zc:k:"+p.key, day))
		}

		calls = append(calls, append(call("SADD", "zc:tags"), p.tags...))
		for _, tag := range p.tags {
			calls = append(calls, call("SADD", "zc:ti:"+tag, p.key))
		}
		calls = append(calls, call("EXEC"))
	}
	do(calls...)
}

func (magento) invalidate(do backend, tag string, _ []string) {
	calls := [][]string{call("MULTI")}
	if ids := texts(do(call("SUNION", "zc:ti:"+tag))[0].Elems); len(ids) > 0 {
		calls = append(calls, append(call("DEL"), prefixed("zc:k:", ids)...))
	}
	do(append(calls, call("DEL", "zc:ti:"+tag), call("SREM", "zc:tags", tag), call("EXEC"))...)
}
