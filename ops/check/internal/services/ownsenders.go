package services

// "example.com REJECT" in a table of senders is a common defence against forged mail. But unless permit_mynetworks or
// permit_sasl_authenticated comes first, it stops the site's own users too. This file tells the two cases apart:
//
//  1. Find the hosted domains for whose senders a changed table gives another answer (senderdomains.go).
//  2. Let an invented user of each domain send to the outside: to each SMTP service, from mynetworks and after a login.
//  3. Report the domain if even the most successful of those sessions fares worse than before the change.
//
// The relay itself does not count as a user, because a site that trusts nobody else has no users who send through it.

import (
	"net/netip"

	"postraft/dict/maincf"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

const (
	// maxTrustedNetworks is how many networks of mynetworks are tried for each service.
	maxTrustedNetworks = 5

	// inventedClient stands for the hosts in a table of mynetworks that cannot be listed.
	inventedClient = "198.18.0.1"
)

// A fate says how far a message gets. A greater one is better.
type fate int

const (
	stopped fate = iota // rejected, deferred, discarded or bounced
	held
	sent
)

// A userClient is one way for the site's users to reach a service.
type userClient struct {
	service *conf.Service
	client  string // as in route.Mail
	logsIn  bool
}

// BlockedSenderDomains returns the hosted domains, among the candidates, whose users can no longer send mail after the change. It returns
// none if the time has run out, because an interrupted trace looks like a refusal.
func (c *Checker) BlockedSenderDomains(candidates []string) []string {
	clientsBefore := c.userClients(c.Before)
	clientsAfter := c.userClients(c.After)
	var blocked []string
	c.Batch(func() {
		blocked = nil // Batch may repeat this function.
		for _, domain := range candidates {
			sender := model.SampleAddress(domain)
			if c.bestFate(c.After, clientsAfter, sender) < c.bestFate(c.Before, clientsBefore, sender) {
				blocked = append(blocked, domain)
			}
		}
	})
	if c.Ctx.Err() != nil {
		return nil
	}
	return blocked
}

// userClients returns the ways in which users can reach the SMTP services.
func (c *Checker) userClients(tables model.Tables) []userClient {
	var clients []userClient
	for _, service := range c.SMTPServices() {
		for _, addr := range c.trustedAddresses(service.Server(), tables) {
			clients = append(clients, userClient{service: service, client: "[" + addr.String() + "]"})
		}
		if offersLogin(service.Server()) {
			clients = append(clients, userClient{service: service, client: model.Strangers()[0].Client, logsIn: true})
		}
	}
	return clients
}

// trustedAddresses returns the addresses of a few other hosts in mynetworks.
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

// networksIn returns the networks for which one word of mynetworks stands.
func (c *Checker) networksIn(pattern maincf.ListPattern, tables model.Tables) []string {
	var networks []string
	raftTable := c.RaftTable(pattern.Text)
	switch {
	case pattern.IsNegated:
	case pattern.IsFile() && c.Tracer.ReadFile != nil:
		text, _ := c.Tracer.ReadFile(pattern.Text) // Without the file, Postfix trusts nobody in it.
		for _, included := range maincf.ParseMatchList(string(text)) {
			networks = append(networks, included.Text)
		}
	case raftTable != "" && tables(raftTable) != nil:
		for e := range model.EntriesOf(raftTable, tables(raftTable)) {
			networks = append(networks, e.Key)
		}
	case pattern.IsTable():
		networks = append(networks, inventedClient)
	default:
		networks = append(networks, pattern.Text)
	}
	return networks
}

// bestFate returns how far a sender's message to the outside gets through the most successful of some clients.
func (c *Checker) bestFate(tables model.Tables, clients []userClient, sender string) fate {
	best := stopped
	for _, user := range clients {
		mail := route.Mail{To: outsideAddress, From: sender, Client: user.client, Helo: c.Config.Value("myhostname")}
		if user.logsIn {
			mail.Login = sender
		}
		tracer := withInventedUser(c.TracerAt(tables), user.service, sender)
		best = max(best, fateOf(c.try(tracer, user.service, mail)))
	}
	return best
}

// withInventedUser returns a tracer whose tables know an invented sender: the address exists, it belongs to the login of the same name, and
// inventedClient is trusted. Otherwise a restriction such as reject_unlisted_sender would refuse it before the change too, and hide the block.
func withInventedUser(tracer route.Tracer, service *conf.Service, sender string) route.Tracer {
	inventedKeys := map[string]string{} // by table
	for _, use := range usesOf(service, catalog.Networks, catalog.Recipients, catalog.Aliases, catalog.Other) {
		if use.Role == catalog.Networks {
			inventedKeys[use.Table] = inventedClient
		} else if use.Role != catalog.Other || use.Values == catalog.LoginList {
			inventedKeys[use.Table] = sender
		}
	}
	lookUp := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		if key, hasKey := inventedKeys[query.Table]; hasKey && key == query.Key {
			return route.Answer{Found: true, Value: key}, nil
		}
		return lookUp(query)
	}
	return tracer
}

func fateOf(tried attempt) fate {
	switch {
	case !tried.isAccepted() || len(tried.Destinations) == 0:
		return stopped
	case tried.Destinations[0].Status == route.StatusBounced:
		return stopped // The service behind a content filter has restrictions of its own.
	case tried.Destinations[0].Cause == route.CauseHeld:
		return held
	default:
		return sent
	}
}
