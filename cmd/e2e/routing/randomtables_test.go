package routing

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"postraft/cmd/internal/kit"
)

// pick returns one of the choices that "|" separates.
func (s *randomSite) pick(choices string) string {
	list := strings.Split(choices, "|")
	return list[s.IntN(len(list))]
}

// seldom returns one of the choices in one of n cases, and else usual.
func (s *randomSite) seldom(n int, choices, usual string) string {
	if s.IntN(n) == 0 {
		return s.pick(choices)
	}
	return usual
}

// oneOf returns a generator of the choices.
func (s *randomSite) oneOf(choices string) func() string {
	return func() string { return s.pick(choices) }
}

// user returns a local part. The accounts root and daemon exist on every system.
func (s *randomSite) user() string {
	const unusual = "postmaster|root|daemon|owner-ann|ann-request|Ann|BOB|jörg|JÖRG|a.b|+x|-q|mailer-daemon"
	return s.seldom(6, unusual, s.pick("ann|bob|cy|dee|eve|team|info")) + s.seldom(6, "+x|+Y|-x|+x-y|+", "")
}

func (s *randomSite) domain() string {
	const unusual = "sub.relay.test|a.sub.relay.test|sub.box.test|mx.local.test|mx|ALIAS.test|Local.Test|bücher.test"
	return s.seldom(6, unusual, s.pick("local.test|local.test|alias.test|box.test|relay.test|far.test"))
}

func (s *randomSite) address() string {
	return s.user() + "@" + s.domain()
}

// target returns an address that may have an unusual form.
func (s *randomSite) target() string {
	unusual := []string{
		s.user(), s.address() + ".", "ann@bad..test", "ann@[" + remoteAddress + "]", "bob@[" + publicAddress + "]",
		"cy%" + s.domain() + "@" + s.domain(), s.domain() + "!dee", `"e ve"@` + s.domain(),
	}
	return s.seldom(12, strings.Join(unusual, "|"), s.address())
}

func (s *randomSite) addressKey() string {
	return s.seldom(5, s.user()+"|@"+s.domain(), s.address())
}

func (s *randomSite) domainKey() string {
	return s.seldom(3, s.domain()+"|."+s.domain()+"|"+s.user()+"@|"+s.pick("*|<>|.test"), s.address())
}

// members returns the value of a virtual alias.
func (s *randomSite) members() string {
	list := s.target()
	for s.IntN(5) < 2 {
		list += fmt.Sprintf(s.pick(`,%s|, %s| %s|;%s|, <%s>|, Dr.Ann Lee <%s>|, "Lee, Ann" <%s>|, %s (a (b), c)`), s.target())
	}
	return s.seldom(10, "@"+s.domain(), list)
}

// action returns a value for an access table. A status code always has a text: else Postfix 3.7 reads beyond the value.
func (s *randomSite) action() string {
	return s.pick("OK|ok then|DUNNO|REJECT|reject Go away|REJECT 5.1.1 gone|REJECT 4.1.8 x|DEFER|DEFER 4.2.2 full|550 5.1.2 no|" +
		"452 later|550|DEFER_IF_PERMIT|DEFER_IF_REJECT wait|DISCARD|HOLD|WARN x|FILTER t3:|FILTER t2:scan|FILTER t1|" +
		"check_vip_access|REJCT|permit_mynetworks,reject|REDIRECT " + s.address() + "|BCC " + s.address())
}

// table makes a table with up to n entries, and returns its name for main.cf. Most are raft tables.
func (s *randomSite) table(n int, key, value func() string) string {
	return s.tableOfKind(s.seldom(3, "raft-regexp|raft-regexp|proxy:texthash|proxy:lmdb|proxy:regexp|texthash", "raft-hash"), n, key, value)
}

// tableOfKind is like table, for one of the kinds of store.
func (s *randomSite) tableOfKind(kind string, n int, key, value func() string) string {
	entries := make(map[string]string)
	for range n {
		entries[strings.ToLower(key())] = value()
	}

	var text strings.Builder
	for _, k := range slices.Sorted(maps.Keys(entries)) {
		pattern := k
		if strings.HasSuffix(kind, "regexp") {
			pattern = "/^" + strings.NewReplacer("+", "[+]", "*", "[*]").Replace(k) + "$/"
		}
		text.WriteString(pattern + " " + entries[k] + "\n")
	}
	return s.store(kind, text.String())
}

// maybeTable returns a table in one of the given number of cases, and else "".
func (s *randomSite) maybeTable(cases, entries int, key, value func() string) string {
	if s.IntN(cases) != 0 {
		return ""
	}
	return s.table(entries, key, value)
}

// store saves a table, and returns its name for main.cf. The kind is raft-TYPE, a type with or without "proxy:",
// "aliases", or "file" for a plain file.
func (s *randomSite) store(kind, text string) string {
	name := fmt.Sprint(s.prefix, len(s.tables))
	s.tables = append(s.tables, name+":\n"+text)

	raftType, isRaft := strings.CutPrefix(kind, "raft-")
	var table string
	switch {
	case isRaft:
		table = s.lab.raftTable(name, raftType, text)
	case kind == "file":
		return s.lab.write(name, text)
	case kind == "aliases":
		return s.lab.compile("postalias", "hash", name, text)
	case kind == "proxy:lmdb":
		table = "proxy:" + s.lab.compile("postmap", "lmdb", name, text)
		s.makePrivate(s.lab.Path("etc/" + name + ".lmdb"))
	case strings.HasPrefix(kind, "proxy:"):
		table = kind + ":" + s.lab.write(name, text)
		s.makePrivate(s.lab.Path("etc/" + name))
	default:
		return kind + ":" + s.lab.write(name, text)
	}
	s.settings["proxy_read_maps"] += " " + table
	return table
}

// makePrivate keeps the agent from reading a file, so that it has to ask the stock proxymap(8).
func (s *randomSite) makePrivate(path string) {
	kit.LookupAccount(s.lab.t, "postfix").Own(s.lab.t, path)
	kit.Must(s.lab.t, os.Chmod(path, 0o600))
}

// localAliases makes a table in the format of aliases(5).
func (s *randomSite) localAliases() string {
	member := func() string { return s.seldom(2, s.user()+"|root|daemon", s.address()) }
	include := s.store("file", "# staff\n"+member()+", "+member()+"\n"+s.pick("/dev/null|daemon|Ann <ann@box.test>")+"\n")

	var text strings.Builder
	for _, name := range strings.Fields("ann bob cy team info owner-team eve+x postmaster") {
		members := member()
		for s.IntN(2) == 0 {
			special := []string{"/dev/null", `"|cat >/dev/null"`, ":include:" + include, ":include:{dir}/missing", name}
			if s.IntN(3) == 0 {
				members += ", " + special[s.IntN(len(special))]
			} else {
				members += ", " + member()
			}
		}
		if s.IntN(5) > 0 {
			text.WriteString(name + ": " + members + "\n")
		}
	}
	s.lab.write("forward.daemon", s.pick(`|\daemon, `+s.address()+"|"+member())+"\n")
	return s.store("aliases", text.String())
}
