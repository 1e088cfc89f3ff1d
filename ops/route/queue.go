package route

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"postraft/dict"
)

// enqueue does what cleanup(8) and the queue manager do. It returns the reply if cleanup refuses the mail.
func (t *trace) enqueue() (refusal string) {
	sender, recipients, err := t.cleanup()
	if errors.Is(err, errExpansion) {
		return "451 4.6.0 Alias expansion error"
	} else if err != nil {
		return "451 4.3.0 Error: queue file write error"
	} else if t.discard { // cleanup learns of DISCARD only after the sender and the recipient
		return ""
	}
	for _, check := range []string{"header_checks", "body_checks"} {
		if t.get(check) != "" && !t.lists("receive_override_options", "no_header_body_checks") {
			t.passOver(check, check, "it depends on the content of the mail")
		}
	}
	filter := cmp.Or(t.filter, t.get("content_filter"))
	if t.redirect != "" {
		recipients, filter = []string{t.complete(t.redirect)}, ""
		t.tell("", "REDIRECT replaces all recipients by %s.", recipients[0])
	}
	seen := map[string]bool{}
	for _, address := range recipients {
		if !seen[t.fold(address)] {
			seen[t.fold(address)] = true
			t.result.Recipients = append(t.result.Recipients, Recipient{address, t.transport(address, sender, filter)})
		}
	}
	return ""
}

// cleanup returns the envelope of the queue file. Like cleanup(8), it finishes the current address after an error.
func (t *trace) cleanup() (sender string, recipients []string, err error) {
	given := []string{t.to}
	if !t.discard {
		given = append(given, t.bcc...)
	}
	if t.from != "" {
		if sender = t.complete(t.from); t.fold(sender) == t.fold("mailer-daemon@"+t.origin()) {
			sender = ""
		}
	}
	if t.lists("receive_override_options", "no_address_mappings") {
		t.tell("receive_override_options", "No aliases are applied at this stage, because of no_address_mappings.")
		for _, address := range given {
			recipients = append(recipients, t.complete(address))
		}
		return sender, recipients, nil
	}
	add := func(address string) string {
		address, canonicalErr := t.canonical(t.complete(address), "recipient")
		list, aliasErr := t.expand(address)
		recipients, err = append(recipients, list...), errors.Join(err, canonicalErr, aliasErr)
		return address
	}
	addCopy := func(parameter, address string) {
		h, findErr := t.disclose(t.findAddress(parameter, address, "%[2]s gets a copy of the mail of %[1]s."))
		if err = errors.Join(err, findErr); h.Found {
			add(h.Value)
		}
	}
	if sender != "" {
		sender, err = t.canonical(sender, "sender")
		addCopy("sender_bcc_maps", sender)
	} else if !t.hasFrom && t.get("sender_bcc_maps") != "" {
		t.passOver("sender_bcc_maps", "sender_bcc_maps", noSender)
	}
	for _, address := range given {
		if err != nil {
			break
		}
		if address = add(address); !t.foreign(address) {
			addCopy("recipient_bcc_maps", address)
		}
	}
	if always := t.get("always_bcc"); always != "" && err == nil && !t.discard {
		t.tell("always_bcc", "%s gets a copy of all mail.", always)
		add(always)
	}
	return sender, recipients, err
}

// transport returns the Transport of a Recipient. filter is the content filter, if there is one.
func (t *trace) transport(address, sender, filter string) string {
	local, domain := split(address)
	if filter != "" {
		t.tell("content_filter", "The mail goes to the filter %s. What the filter sends back is a new mail.", filter)
		name, nexthop, _ := strings.Cut(filter, ":")
		t.noteWaiting(address, name)
		return name + ":" + cmp.Or(nexthop, t.get("default_filter_nexthop"), domain)
	}
	if t.foreign(address) {
		return ""
	}
	d, err := t.resolve(address, sender)
	switch {
	case err != nil:
		d.transport, d.nexthop = "retry", "4.3.0 address resolver failure"
	case d.malformed:
		d.transport, d.nexthop = "error", "5.1.3 bad address syntax"
	case d.hidden:
		t.add(Step{Unknown: true, Why: "The token may not see the transport for " + address + "."})
		return ""
	case d.class == localClass && t.fold(local) == t.fold(t.get("double_bounce_sender")):
		d.transport, d.nexthop, d.parameter = "discard", "undeliverable postmaster notification discarded", "double_bounce_sender"
	}
	switch d.transport {
	case "error":
		t.tell(d.parameter, "Mail for %s cannot be delivered: %s.", address, d.nexthop)
	case "retry":
		t.tell(d.parameter, "Mail for %s stays in the queue: %s.", address, d.nexthop)
	case "discard":
		t.tell(d.parameter, "Mail for %s is discarded.", address)
	case "local":
		t.tell(d.parameter, "Mail for %s goes to local(8), whose aliases and .forward files may send it on.", address)
		t.tellLocalAlias(local)
	default:
		t.tell(d.parameter, "Mail for %s goes by %s to %s.", address, d.transport, d.nexthop)
		t.tellUnlisted(address, d.class)
	}
	t.noteWaiting(address, d.transport)
	return d.transport + ":" + d.nexthop
}

// noteWaiting notes a recipient if its transport leaves the mail in the queue.
func (t *trace) noteWaiting(address, transport string) {
	switch {
	case transport == "retry":
	case t.lists("defer_transports", transport):
		t.tell("defer_transports", "Mail for the transport %s waits until the queue is flushed.", transport)
	case t.Transports != nil && !slices.Contains(t.Transports, transport):
		t.tell("", "master.cf has no transport %q, so the mail stays in the queue.", transport)
	default:
		return
	}
	t.waiting = append(t.waiting, address)
}

// tellUnlisted points out a final recipient that its class does not know, such as a deleted mailbox in an alias. The SMTP server
// checks only the address that the client gives, so the outcome stays.
func (t *trace) tellUnlisted(address string, c class) {
	if c == localClass || t.Parameters[c.recipients] == "" {
		return
	}
	gaveUp, unsure := t.gaveUp, t.unsure
	t.quiet = true
	h, err := t.findAddress(c.recipients, t.fold(address), saysKnown)
	t.quiet, t.gaveUp, t.unsure = false, gaveUp, unsure
	if !h.Found && err == nil {
		t.tell(c.recipients, "%s is not a known address, so its delivery may fail.", address)
	}
}

// tellLocalAlias shows the entry that local(8) will find. A table that cannot be read here does not change the outcome.
func (t *trace) tellLocalAlias(local string) {
	keys, gaveUp := t.userKeys(t.fold(local), ""), t.gaveUp
	for i := range keys {
		keys[i].whole = true
	}
	t.find(search{"alias_maps", dict.Words(t.get("alias_maps")), keys, local, "%[1]s is a local alias for %[2]s.", false})
	t.gaveUp = gaveUp
}
