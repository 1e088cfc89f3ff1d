package route

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"postraft/dict"
)

// A class is an address class of Postfix.
type class struct {
	domains    string // parameter with its domains
	is         string // what such a domain is, for a reader
	transport  string // parameter with its transport
	recipients string // parameter with its valid recipients
	rejectCode string // parameter with the reply code for other recipients
	tableName  string // in that reply
}

var (
	localClass = class{"mydestination", "a domain of this host", "local_transport", "local_recipient_maps",
		"unknown_local_recipient_reject_code", "local recipient"}
	aliasClass = class{"virtual_alias_domains", "a domain that has only aliases", "", "",
		"unknown_virtual_alias_reject_code", "virtual alias"}
	mailboxClass = class{"virtual_mailbox_domains", "a domain with virtual mailboxes", "virtual_transport", "virtual_mailbox_maps",
		"unknown_virtual_mailbox_reject_code", "virtual mailbox"}
	relayClass = class{"relay_domains", "a domain that this host relays for", "relay_transport", "relay_recipient_maps",
		"unknown_relay_recipient_reject_code", "relay recipient"}
	defaultClass = class{transport: "default_transport"}
)

// remote reports whether another host is the final destination.
func (c class) remote() bool { return c == relayClass || c == defaultClass }

// A destination is what trivial-rewrite(8) makes of an address (resolve.c).
type destination struct {
	class              class
	transport, nexthop string
	parameter          string // that chose the transport
	hidden             bool   // the asker may not see transport and nexthop
	malformed          bool
}

func (t *trace) classify(domain string) (class, error) {
	for _, c := range []class{localClass, aliasClass, mailboxClass, relayClass} {
		if in, err := t.inList(c.domains, domain); err != nil {
			return c, err
		} else if in {
			t.tell(c.domains, "%s is %s.", domain, c.is)
			return c, nil
		}
	}
	t.tell("relay_domains", "%s is none of the domains that this host takes mail for.", domain)
	return defaultClass, nil
}

func (t *trace) userUnknown(c class) string {
	if t.yes("show_user_unknown_table_name") {
		return "User unknown in " + c.tableName + " table"
	}
	return "User unknown"
}

// resolve finds the destination of an address in standard form. sender is empty for the null sender.
func (t *trace) resolve(address, sender string) (d destination, err error) {
	_, domain := split(address)
	if !validDomain(domain) || utf8.RuneCountInString(domain) < len(domain) && !t.yes("smtputf8_enable") {
		return destination{malformed: true}, nil
	}
	if d.class, err = t.classify(domain); err != nil {
		return d, err
	}
	if d.class == aliasClass {
		d.transport, d.nexthop, d.parameter = "error", "5.1.1 "+t.userUnknown(d.class), d.class.domains
	} else if err := t.setByClass(&d, domain, sender); err != nil {
		return d, err
	} else if err := t.setByTransportMaps(&d, address); err != nil {
		return d, err
	}
	moved, err := t.findAddress("relocated_maps", address, "%[1]s has moved: %[2]s.")
	if moved.Found {
		d.transport, d.nexthop, d.parameter, d.hidden = "error", moved.Value, "relocated_maps", moved.hidden
		if !strings.EqualFold(t.get("relocated_prefix_enable"), "no") { // Postfix has the parameter since 3.11
			d.nexthop = "5.1.6 User has moved to " + moved.Value
		} else if status, text := cutStatus(moved.Value, ""); status == "" || text == "" {
			d.nexthop = "5.2.0 Mailbox is unavailable"
		}
	}
	d.malformed = err == nil && address[0] == '-' && !t.yes("allow_min_user")
	return d, err
}

// setByClass gives d the transport and the next hop of its class.
func (t *trace) setByClass(d *destination, domain, sender string) (err error) {
	transport, relayhost := t.get(d.class.transport), ""
	if d.class == defaultClass {
		transport, err = t.forSender("default_transport", sender)
	}
	if err == nil && d.class.remote() {
		relayhost, err = t.forSender("relayhost", sender)
	}
	d.transport, d.nexthop, _ = strings.Cut(transport, ":")
	d.nexthop, d.parameter = cmp.Or(d.nexthop, relayhost, domain), d.class.transport
	if d.transport == "" && err == nil {
		t.add(Step{Parameter: d.parameter, Why: d.parameter + " names no transport."})
		return dict.ErrRetry
	}
	return err
}

// forSender returns default_transport or relayhost, or what replaces that parameter for a sender.
func (t *trace) forSender(parameter, sender string) (string, error) {
	maps := "sender_dependent_" + parameter + "_maps"
	if !t.hasFrom {
		if t.get(maps) != "" && !t.quiet {
			t.passOver(maps, maps, noSender)
		}
		return t.get(parameter), nil
	}
	sender = cmp.Or(sender, t.get("empty_address_"+parameter+"_maps_lookup_key"))
	h, err := t.disclose(t.findAddress(maps, sender, "For mail from %[1]s the table says %[2]s."))
	if !h.Found || strings.EqualFold(h.Value, "DUNNO") {
		return t.get(parameter), err
	}
	return h.Value, nil
}

// setByTransportMaps changes d as transport(5) says.
func (t *trace) setByTransportMaps(d *destination, address string) error {
	const maps = "transport_maps"
	local, domain := split(address)
	keys := wholeFirst(t.userKeys(local, "@"+domain), t.domainKeys(domain, maps), []key{{text: "*", whole: true}})
	h, err := t.find(search{maps, dict.Words(t.get(maps)), keys, address, "The transport for %[1]s is %[2]q.", false})
	if !h.Found {
		return err
	}
	transport, nexthop, _ := strings.Cut(h.Value, ":")
	if transport == "error" || transport == "retry" {
		d.nexthop = "Address is undeliverable"
	} else if transport != "" {
		d.nexthop = domain
	}
	d.transport, d.nexthop, d.parameter, d.hidden = cmp.Or(transport, d.transport), cmp.Or(nexthop, d.nexthop), maps, h.hidden
	return nil
}
