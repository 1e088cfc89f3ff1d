package services

// This file detects a change that stops the site's own users from sending mail.
//
// "example.com REJECT" in a sender access table is a common defence against forged mail. But unless permit_mynetworks or
// permit_sasl_authenticated comes first, it rejects the real users of example.com too. To tell the two cases apart:
//
//  1. List the ways in which a user can submit mail: to each SMTP service, from a host in mynetworks or after a SASL login.
//  2. For each domain, simulate a message from an invented user to an external address, in each of these ways. Nothing is sent.
//  3. Report the domain if the best outcome after the change is worse than the best outcome before it.
//
// The mail server's own addresses do not count as users' hosts: if mynetworks contains nothing else, no user submits mail from there.

import (
	"net/netip"

	"postraft/dict/maincf"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

const (
	// maxTrustedNetworks is how many networks of mynetworks are tried for each service.
	maxTrustedNetworks = 5

	// placeholderClientIP is the client address to simulate if mynetworks refers to a table that cannot be listed, such as a mysql: table.
	// withInventedUser makes the table appear to contain this address.
	placeholderClientIP = "198.18.0.1"
)

// A sendOutcome is what becomes of a submitted message. The values are ordered from worst to best.
type sendOutcome int

const (
	stopped sendOutcome = iota // rejected, deferred, discarded or bounced
	held                       // put in the hold queue
	sent
)

// A submissionPath is one way for a user to submit mail, such as "to port 587, after a login" or "to port 25, from 192.0.2.1".
type submissionPath struct {
	service *conf.Service // the smtpd service in master.cf
	client  string        // the user's host, as "name[address]" or "[address]"
	logsIn  bool
}

// BlockedSenderDomains returns the hosted domains, among the candidates, whose users can no longer send mail after the change. It returns
// none if the time has run out, because an interrupted simulation looks like a refusal.
func (c *Checker) BlockedSenderDomains(candidates []string) []string {
	pathsBefore := c.submissionPaths(c.Before)
	pathsAfter := c.submissionPaths(c.After)

	// Batch groups slow lookups, and reruns the function until all of them are answered. The last run counts.
	var blocked []string
	c.Batch(func() {
		blocked = keepIf(candidates, func(domain string) bool {
			sender := model.SampleAddress(domain)
			after := c.bestOutcome(c.After, pathsAfter, sender)
			before := c.bestOutcome(c.Before, pathsBefore, sender)
			return after < before
		})
	})
	if c.Ctx.Err() != nil {
		return nil
	}
	return blocked
}

// submissionPaths returns the ways in which users can submit mail to the SMTP services.
func (c *Checker) submissionPaths(tables model.Tables) []submissionPath {
	externalHost := model.Strangers()[0].Client // an invented host on the Internet

	var paths []submissionPath
	for _, service := range c.SMTPServices() {
		for _, addr := range c.trustedAddresses(service.Server(), tables) {
			paths = append(paths, submissionPath{service: service, client: "[" + addr.String() + "]"})
		}
		if offersLogin(service.Server()) {
			paths = append(paths, submissionPath{service: service, client: externalHost, logsIn: true})
		}
	}
	return paths
}

// trustedAddresses returns one address from each of the first networks in mynetworks, except loopback and the server's own addresses.
func (c *Checker) trustedAddresses(server *conf.Service, tables model.Tables) []netip.Addr {
	var addresses []netip.Addr
	for _, pattern := range maincf.ParseMatchList(server.Value("mynetworks")) {
		for _, network := range c.networksIn(pattern, tables) {
			addr, isNetwork := model.FirstAddressOf(network)
			if isNetwork && addr.IsGlobalUnicast() && !c.Config.IsOwnAddress(addr) {
				addresses = append(addresses, addr)
			}
			if len(addresses) == maxTrustedNetworks {
				return addresses
			}
		}
	}
	return addresses
}

// networksIn returns the networks in one element of mynetworks, which is a network, a file name or a lookup table.
func (c *Checker) networksIn(pattern maincf.ListPattern, tables model.Tables) []string {
	var networks []string
	raftTable := c.RaftTable(pattern.Text)
	switch {
	case pattern.IsNegated:
		return nil // "!192.0.2.0/24" trusts nobody.
	case pattern.IsFile() && c.Tracer.ReadFile != nil:
		text, _ := c.Tracer.ReadFile(pattern.Text) // An unreadable file contributes no networks.
		for _, included := range maincf.ParseMatchList(string(text)) {
			networks = append(networks, included.Text)
		}
	case raftTable != "" && tables(raftTable) != nil:
		for e := range model.EntriesOf(raftTable, tables(raftTable)) {
			networks = append(networks, e.Key)
		}
	case pattern.IsTable():
		networks = append(networks, placeholderClientIP)
	default:
		networks = append(networks, pattern.Text)
	}
	return networks
}

// bestOutcome simulates a message from sender to an external address over each path, and returns the best outcome.
func (c *Checker) bestOutcome(tables model.Tables, paths []submissionPath, sender string) sendOutcome {
	best := stopped
	for _, path := range paths {
		mail := route.Mail{To: outsideAddress, From: sender, Client: path.client, Helo: c.Config.Value("myhostname")}
		if path.logsIn {
			mail.Login = sender
		}
		simulator := withInventedUser(c.TracerAt(tables), path.service, sender)
		session := c.try(simulator, path.service, mail)
		best = max(best, outcomeOf(session))
	}
	return best
}

// withInventedUser returns a copy of tracer, the Postfix simulator, whose lookups find the invented user. Otherwise a restriction such as
// reject_unlisted_sender would reject the user both before and after the change, and hide the effect of the change.
func withInventedUser(tracer route.Tracer, service *conf.Service, sender string) route.Tracer {
	inventedKeys := inventedKeysByTable(service, sender)
	realLookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		if key, hasKey := inventedKeys[query.Table]; hasKey && key == query.Key {
			return route.Answer{Found: true, Value: key}, nil
		}
		return realLookup(query)
	}
	return tracer
}

// inventedKeysByTable returns the key that each table of a service must appear to contain for sender to be a legitimate user.
func inventedKeysByTable(service *conf.Service, sender string) map[string]string {
	keys := map[string]string{}
	// The catalog has no role for smtpd_sender_login_maps. Its tables have the role Other, and a list of logins as their values.
	for _, use := range usesOf(service, catalog.Networks, catalog.Recipients, catalog.Aliases, catalog.Other) {
		switch {
		case use.Role == catalog.Networks:
			keys[use.Table] = placeholderClientIP // The client is in mynetworks.
		case use.Role == catalog.Recipients, use.Role == catalog.Aliases:
			keys[use.Table] = sender // The address exists.
		case use.Values == catalog.LoginList:
			keys[use.Table] = sender // The address belongs to the login of the same name.
		}
	}
	return keys
}

func outcomeOf(session attempt) sendOutcome {
	if !session.isAccepted() || len(session.Destinations) == 0 {
		return stopped
	}
	delivery := session.Destinations[0]
	switch {
	case delivery.Status == route.StatusBounced:
		return stopped // For example, the smtpd behind a content filter has rejected the message.
	case delivery.Cause == route.CauseHeld:
		return held
	default:
		return sent
	}
}
