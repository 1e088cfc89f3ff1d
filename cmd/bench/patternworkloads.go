package main

import (
	"fmt"
	"math/rand/v2"

	"postraft/dict"
)

// networkWorkload is a block list of networks in random order, a tenth of them IPv6. Half of the clients are listed.
func networkWorkload() patternWorkload {
	w := patternWorkload{
		title: "cidr, 100000 rules",
		typ:   dict.TypeCIDR,
	}
	random := rand.New(rand.NewPCG(1, 1))
	for line, n := range random.Perm(100_000) {
		network, bits := fmt.Sprintf("%d.%d.%d.", 11+n>>16, n>>8&255, n&255), 25
		unlisted := network + "200"
		if n%10 == 0 {
			network, bits = fmt.Sprintf("2001:db8:%x:%x::", n>>8, n&255), 112
			unlisted = network + "1:0"
		}
		value := fmt.Sprintf("REJECT network %d", n)
		w.rules = fmt.Appendf(w.rules, "%s0/%d %s\n", network, bits, value)
		if line%100 == 50 {
			w.queries = append(w.queries, query{key: network + "77", value: value}, query{key: unlisted})
		}
	}
	return w
}

// hostNameWorkload recognizes the names of dial-up and broadband clients. Half of the clients have such a name.
func hostNameWorkload() patternWorkload {
	w := patternWorkload{
		title: "pcre, 2000 anchored rules for client host names",
		typ:   dict.TypePCRE,
	}
	shapes := []struct{ pattern, name string }{
		{pattern: `^dsl-[0-9]+-[0-9]+\.isp%d\.example\.net$`, name: "dsl-17-203.isp%d.example.net"},
		{pattern: `^([0-9]{1,3}[.-]){4}(dyn|pool)\.isp%d\.example\.com$`, name: "198-51-100-7.pool.isp%d.example.com"},
		{pattern: `^(.+\.)?cable%d\.example\.org$`, name: "c-4711.north.cable%d.example.org"},
		{pattern: `^host[0-9a-f]{8}\.[a-z]+\.net%d\.example$`, name: "hostc6336407.berlin.net%d.example"},
	}
	for n := range 2000 {
		shape := shapes[n%len(shapes)]
		value := fmt.Sprintf("REJECT dynamic %d", n)
		w.rules = fmt.Appendf(w.rules, "/%s/ %s\n", fmt.Sprintf(shape.pattern, n), value)
		w.queries = append(w.queries,
			query{key: fmt.Sprintf(shape.name, n), value: value},
			query{key: fmt.Sprintf("mail-out%d.sender.example.com", n)})
	}
	return w
}

func receivedHeader(host string) string {
	return "Received: from " + host + " (" + host + " [192.0.2.25])\n\tby mx.example.com (Postfix) with ESMTPS id 4F2A81C0042\n" +
		"\tfor <ann@example.com>; Mon, 5 Jan 2026 09:14:07 +0100 (CET)"
}

// headerWorkload rejects messages that have passed through one of 10000 domains. It looks up the headers of an ordinary message, and one
// that is rejected.
func headerWorkload() patternWorkload {
	var rules []byte
	for n := range 10_000 {
		rules = fmt.Appendf(rules, "/^Received:.*\\.sender%d\\.example\\.net/ REJECT relay %d\n", n, n)
	}
	return patternWorkload{
		title: "pcre, 10000 header rules",
		typ:   dict.TypePCRE,
		rules: rules,
		queries: []query{
			{key: receivedHeader("out.partner.example.org")},
			{key: receivedHeader("out.sender5000.example.net"), value: "REJECT relay 5000"},
			{key: `From: "Bob Miller" <bob@partner.example.org>`},
			{key: "To: ann@example.com"},
			{key: "Subject: Re: the quarterly figures for the northern region"},
			{key: "Date: Mon, 5 Jan 2026 09:14:02 +0100"},
			{key: "Message-ID: <20260105081402.GA4711@partner.example.org>"},
			{key: "Content-Type: text/plain; charset=utf-8"},
		},
	}
}
