package postfix

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/ops/route"
)

// A randomSite makes a main.cf, tables and mails. They share a few users and domains, so that lookups often find something.
// All transports that it names run discard(8) or error(8).
type randomSite struct {
	*rand.Rand
	p      *postfix
	n      *node
	prefix string   // of the names of its tables
	tables []string // their names and texts, for the report of a difference
}

// pick returns one of the choices that "|" separates.
func (s *randomSite) pick(choices string) string {
	if installed().built != "" { // it may lack SMTPUTF8
		choices = strings.NewReplacer("ö", "o", "Ö", "O", "ü", "u").Replace(choices)
	}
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

func (s *randomSite) user() string {
	return s.seldom(9, "postmaster|root|owner-ann|ann-request|Ann|BOB|jörg|JÖRG|a.b|+x|-q|mailer-daemon",
		s.pick("ann|bob|cy|dee|eve|team|info")) + s.seldom(5, "+x|+Y|-x|+x-y|+", "")
}

func (s *randomSite) domain() string {
	return s.seldom(6, "sub.relay.test|a.sub.relay.test|sub.box.test|mx.local.test|mx|ALIAS.test|Local.Test|bücher.test",
		s.pick("local.test|alias.test|box.test|relay.test|far.test"))
}

func (s *randomSite) address() string { return s.user() + "@" + s.domain() }

func (s *randomSite) target() string {
	return s.seldom(20, s.user()+"|"+s.address()+".|ann@bad..test", s.address())
}

func (s *randomSite) addressKey() string { return s.seldom(5, s.user()+"|@"+s.domain(), s.address()) }

func (s *randomSite) domainKey() string {
	return s.seldom(3, s.domain()+"|."+s.domain()+"|"+s.user()+"@|"+s.pick("*|<>|.test"), s.address())
}

func (s *randomSite) members() string {
	list, named := s.target(), []string{", <%s>", ", Dr.Ann Lee <%s>", `, "Lee, Ann" <%s>`, " Lee <%s>"}
	for s.IntN(5) < 2 {
		list += fmt.Sprintf(s.pick(",%s|"+named[len(list)%len(named)]+"| %s"), s.target())
	}
	list = strings.ReplaceAll(list, ". ", ".,") // else two addresses become one with quotes, which route does not follow
	return s.seldom(10, "@"+s.domain(), list)
}

// action returns a value for an access table. A status code always has a text: else Postfix 3.7 reads beyond the value.
func (s *randomSite) action() string {
	return s.pick("OK|ok then|DUNNO|REJECT|reject Go away|REJECT 5.1.1 gone|REJECT 4.1.8 x|DEFER|DEFER 4.2.2 full|550 5.1.2 no|" +
		"452 later|550|DEFER_IF_PERMIT|DEFER_IF_REJECT wait|DISCARD|HOLD|WARN x|FILTER t3:|FILTER t2:scan|FILTER t1|strict|REJCT|" +
		"permit_mynetworks,reject|REDIRECT " + s.address() + "|BCC " + s.address())
}

// table makes a table with up to n entries, and returns its name for main.cf. Most are raft tables.
func (s *randomSite) table(n int, key, value func() string) string {
	kind := s.seldom(3, "rules|rules|proxy:texthash|proxy:lmdb|proxy:regexp|texthash", "hash")
	entries, text := map[string]string{}, ""
	for range n {
		entries[strings.ToLower(key())] = value()
	}
	for _, k := range slices.Sorted(maps.Keys(entries)) {
		if kind == "rules" || kind == "proxy:regexp" {
			text += "/^" + strings.NewReplacer("+", "[+]", "*", "[*]").Replace(k) + "$/ " + entries[k] + "\n"
		} else {
			text += k + " " + entries[k] + "\n"
		}
	}
	return s.store(kind, text)
}

func (s *randomSite) store(kind, text string) string {
	name := fmt.Sprint(s.prefix, len(s.tables))
	s.tables = append(s.tables, name+":\n"+text)
	if typ := map[string]string{"hash": "hash", "rules": "regexp", "cidr": "cidr"}[kind]; typ != "" {
		s.n.must(text, "table", "import", name, "-", "--type", typ, "--force")
		s.p.settings["proxy_read_maps"] += " proxy:raft:" + name
		return "proxy:raft:" + name
	}
	path, mode := filepath.Join(s.p.dir, name), os.FileMode(0o644)
	if strings.HasPrefix(kind, "proxy:") { // the agent can ask such a table only through the stock service
		s.p.settings["proxy_read_maps"] += " " + kind + ":" + path
		mode = 0o600
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		s.p.t.Fatal(err)
	}
	if kind == "proxy:lmdb" {
		if out, status := command(s.p.t, "", installed().command("postmap"), "-c", s.p.config(), "lmdb:"+path); status != 0 {
			s.p.t.Fatal(out)
		}
		lookupAccount(s.p.t, "postfix").own(s.p.t, path+".lmdb")
	}
	lookupAccount(s.p.t, "postfix").own(s.p.t, path)
	return strings.TrimPrefix(kind+":"+path, ":")
}

// restrictions returns a list with some of the choices.
func (s *randomSite) restrictions(choices string) (list string) {
	for range s.IntN(4) {
		list += s.seldom(10, "warn_if_reject ", "") + s.pick(choices) + ", "
	}
	return list
}

// configure makes the tables and the settings.
func (s *randomSite) configure() {
	set := s.p.settings
	set["proxy_read_maps"] = "proxy:unix:passwd.byname proxy:raft:missing"
	of := func(choices string) func() string { return func() string { return s.pick(choices) } }
	perhaps := func(oneOf, entries int, key, value func() string) string {
		if s.IntN(oneOf) != 0 {
			return ""
		}
		return s.table(entries, key, value) + s.seldom(60, " proxy:raft:missing", "")
	}
	for _, line := range []string{ // the first value is the usual one
		"recipient_delimiter=+|+-|-|", "myorigin=$myhostname|alias.test|far.test", "append_dot_mydomain=no|yes",
		"propagate_unmatched_extensions=canonical,virtual|virtual|canonical|", "owner_request_special=yes|no",
		"parent_domain_matches_subdomains=relay_domains,smtpd_access_maps|transport_maps|", "allow_min_user=no|yes",
		"virtual_alias_recursion_limit=30|2|3", "virtual_alias_expansion_limit=40|3|5", "virtual_alias_address_length_limit=99|19",
		"show_user_unknown_table_name=yes|no", "unknown_relay_recipient_reject_code=550|450", "access_map_reject_code=554|550",
		"unknown_virtual_alias_reject_code=550|553", "soft_bounce=no|no|no|yes", "smtpd_delay_reject=yes|no",
		"smtpd_reject_unlisted_recipient=yes|yes|no", "smtpd_reject_unlisted_sender=no|no|yes", "compatibility_level=3.6|2",
		"local_transport=t1:$myhostname|t1|error:no local mail", "virtual_transport=t2|t2:store", "relay_transport=t3|t3:[inside]",
		"default_transport=t1|t2:out", "relayhost=|[smart]:587", "always_bcc=||info@box.test", "content_filter=|||t3:[scan]",
		"masquerade_domains=relay.test box.test|!sub.relay.test relay.test", "masquerade_exceptions=|ann",
		"masquerade_classes=envelope_sender|envelope_recipient", "canonical_classes=envelope_sender,envelope_recipient|header_sender",
		"mynetworks=192.0.2.0/24 [2001:db8::]/32|!192.0.2.7 192.0.2.0/25|a.good.test 192.0.2.1",
		"mydestination=local.test $myhostname|Local.test|" + s.store("", "# ours\nlocal.test, mx\n"),
		"virtual_alias_domains=alias.test|$virtual_alias_maps", "virtual_mailbox_domains=box.test bücher.test|inline:{box.test=1}",
		"relay_domains=relay.test|!sub.relay.test relay.test|.relay.test|" + s.store("hash", "relay.test x\n.box.test x\n"),
		"smtpd_relay_restrictions=permit_mynetworks reject_unauth_destination|permit_auth_destination reject|" +
			"permit_mynetworks permit_sasl_authenticated defer_unauth_destination",
	} {
		name, choices, _ := strings.Cut(line, "=")
		usual, others, _ := strings.Cut(choices, "|")
		set[name] = s.seldom(3, others, usual)
	}
	fixed := s.store("hash", "alias.test anything\nteam@alias.test team@alias.test, ann@box.test\n")
	aliases := s.table(25, s.addressKey, s.members)
	more := s.table(8, s.address, s.target)
	set["virtual_alias_maps"] = aliases + " " + s.seldom(3, "unionmap:{"+more+","+fixed+"}|pipemap:{"+more+","+aliases+"}", fixed) +
		s.seldom(3, " "+s.store("rules", "/^(d.*)@alias/ $1@relay.test\n"), "")
	set["canonical_maps"] = perhaps(2, 8, s.addressKey, s.members)
	set["recipient_canonical_maps"] = perhaps(3, 5, s.addressKey, s.target)
	set["sender_canonical_maps"] = perhaps(4, 8, s.addressKey, s.address)
	set["recipient_bcc_maps"] = perhaps(3, 5, s.addressKey, s.address)
	set["sender_bcc_maps"] = perhaps(4, 5, s.addressKey, s.address)
	set["relocated_maps"] = perhaps(2, 3, s.addressKey, s.address)
	set["local_recipient_maps"] = s.seldom(4, "", "proxy:unix:passwd.byname "+s.table(8, s.user, of("x")))
	set["virtual_mailbox_maps"] = perhaps(1, 40, s.addressKey, of("box/"))
	set["relay_recipient_maps"] = s.seldom(4, "", perhaps(1, 40, s.addressKey, of("x")))
	set["sender_dependent_relayhost_maps"] = perhaps(3, 10, s.addressKey, of("[own]|DUNNO"))
	set["sender_dependent_default_transport_maps"] = perhaps(3, 10, s.addressKey, of("t3|t2:own|dunno"))
	set["transport_maps"] = s.seldom(3, s.store("rules", "/^(eve)@/ t2:$1\n")+" ", "") + perhaps(1, 10, s.domainKey,
		of("t1|t2:|t3:[hop]:26|t1:hop|:|:other|discard:|error:|error:5.1.2 closed|error:no way|retry:4.4.1 soon"))

	recipients, senders := s.table(14, s.domainKey, s.action), s.table(8, s.domainKey, s.action)
	clients := s.table(2, of("192.0.2.7|198.51|203.0.113|good.test|.good.test"), s.action)
	anywhere := "|permit_mynetworks|check_recipient_access " + recipients + "|check_sender_access " + senders +
		"|check_client_access " + s.seldom(3, s.store("cidr", "203.0.113.0/24 "+s.action()+"\n"), clients)
	set["smtpd_restriction_classes"], set["strict"] = "strict", "reject_unlisted_recipient "+s.pick("defer|defer_if_permit|permit")
	set["smtpd_client_restrictions"] = s.restrictions(clients + anywhere)
	set["smtpd_sender_restrictions"] = s.restrictions(senders + "|reject_non_fqdn_sender|reject_unlisted_sender" + anywhere)
	if installed().built == "" { // else it may lack SASL; with smtpd_tls_auth_only, smtpd needs no mechanism
		set["smtpd_sasl_auth_enable"], set["smtpd_tls_auth_only"] = []string{"yes", "no"}[len(s.tables)%2], "yes"
		set["smtpd_sender_login_maps"] = "inline:{@box.test=ann,bob=bob}"
		set["smtpd_sender_restrictions"] += "reject_sender_login_mismatch"
	}
	set["smtpd_recipient_restrictions"] = s.restrictions("reject_non_fqdn_recipient|reject_unlisted_recipient"+anywhere) + recipients
	set["smtpd_data_restrictions"] = s.seldom(5, "check_sender_access "+senders, "reject_unauth_pipelining")
	s.p.master.SMTPOpts = s.seldom(5, " -o smtpd_recipient_restrictions=$smtpd_data_restrictions| -o mynetworks=198.51.100.0/24|"+
		" -o receive_override_options=no_address_mappings| -o receive_override_options=no_unknown_recipient_checks", "")
}

func (s *randomSite) mail() route.Mail {
	return route.Mail{To: s.seldom(80, "postmaster", s.target()), From: s.seldom(2, "<>|someone@else.test", s.target()),
		Client: s.pick("unknown|a.good.test|other.test") + "[" + s.pick("192.0.2.1|192.0.2.7|198.51.100.9|203.0.113.5") + "]"}
}
