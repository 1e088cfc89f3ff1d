package people

// Many sites accept mail for a list such as board@ only from their own users. A trace assumes an external sender, so it reports such
// a list as rejected, although the list works as intended. This file tells it from an address that is closed to everybody, by tracing
// messages from inside the site.

import (
	"net/netip"
	"strings"

	"postraft/dict"
	"postraft/ops/route"
)

// AcceptsInternalMail reports whether a message from one of the site's own users reaches any recipient of an address. Sites
// recognize their users by network, by SASL login or by sender address, so it tries all three.
func (d *Directory) AcceptsInternalMail(address string) bool {
	if d.Tracer == nil {
		return false
	}
	tracer := d.Tracer(Draft(nil).Current)

	// The address itself stands for any sender in its domain, but some lists admit only their members. Those are not tried for a
	// caller from whom entries are hidden, who could otherwise add any member to learn what the hidden tables say about that sender.
	senders := []string{address}
	if members := d.Members(address); len(members) > 0 && tracer.Hidden == nil {
		senders = append(senders, members[0])
	}
	tracer.Hidden = nil

	client := trustedClient(tracer.Config.Value("mynetworks"))
	for _, sender := range senders {
		for _, login := range []string{"", sender} {
			result, err := tracer.TraceTables(route.Mail{To: address, From: sender, Client: client, Login: login})
			if err == nil && result.Result == route.Accepted && len(existing(result.Destinations)) > 0 {
				return true
			}
		}
	}
	return false
}

// trustedClient returns the first IP address in the value of mynetworks. If that names only tables and files, it returns the
// loopback address, which nearly every site trusts.
func trustedClient(mynetworks string) string {
	for _, network := range dict.Words(mynetworks) {
		host, _, _ := strings.Cut(network, "/")
		if ip, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
			return ip.String()
		}
	}
	return "127.0.0.1"
}
