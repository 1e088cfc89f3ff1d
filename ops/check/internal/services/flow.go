package services

// This file finds the sites where no mail flows. It sends ordinary messages to each service, and looks at why they fail.
//
// Many refusals are policy: a submission service refuses strangers, and an MX may relay for nobody. So only three things count: a setting
// that Postfix cannot use, refusing all bounces, and a port 25 that takes mail from no other host.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

const (
	// maxAuditedDomains is how many hosted domains an audit sends to on port 25.
	maxAuditedDomains = 10_000

	// maxSampledDomains is how many stand for all of them on other ports, for bounces, and in a review.
	maxSampledDomains = 10
)

// A flowSurvey collects the bad answers for one version of the tables.
type flowSurvey struct {
	*Checker
	tables  model.Tables
	answers badAnswers
}

// askFlow returns why mail does not flow. recipients has one address for each hosted domain.
func (c *Checker) askFlow(tables model.Tables, recipients []string) badAnswers {
	survey := &flowSurvey{Checker: c, tables: tables}
	sampled := recipients[:min(len(recipients), maxSampledDomains)]
	mx := c.Config.Listener(conf.Client{}).Service // The default client connects to port 25.
	c.Batch(func() {
		survey.answers = nil // Batch may repeat this function.
		for _, service := range append(c.SMTPServices(), c.Config.Pickup()) {
			if hasInvalidSetting(service.Server()) || hasInvalidSetting(c.Config.Master()) {
				continue // The audit of the configuration has reported it.
			}
			survey.askOutgoing(service)
			if service != mx {
				survey.askIncoming(service, sampled)
				continue
			}
			survey.askIncoming(service, recipients)
			survey.askBounces(service, sampled)
			survey.askAnybodyAdmitted(service, sampled)
		}
	})
	return survey.answers
}

func hasInvalidSetting(service *conf.Service) bool {
	return slices.ContainsFunc(service.Faults(), func(p conf.Problem) bool { return p.Kind == conf.InvalidConfig })
}

func (s *flowSurvey) send(service *conf.Service, mail route.Mail, recipient string) attempt {
	mail.To = recipient
	return s.try(s.TracerAt(s.tables), service, mail)
}

// askOutgoing sends to the outside. Strangers try too, because only they get past the last network in mynetworks.
func (s *flowSurvey) askOutgoing(service *conf.Service) {
	clients := trustedClients(service.Server())
	for _, pair := range distantClients() {
		clients = append(clients, disguise{}.mailFrom(pair[0]))
	}
	for _, mail := range clients {
		s.noteFailures(s.send(service, mail, outsideAddress), service, "mail to the outside")
	}
}

// trustedClients returns the ways in which a site's own users send: from the host itself, from mynetworks, and after a login.
func trustedClients(server *conf.Service) []route.Mail {
	host := server.Value("myhostname")
	sender := "postmaster@" + host
	clients := []route.Mail{{Client: "localhost[127.0.0.1]", Helo: host, From: sender}}
	for _, network := range dict.Words(server.Value("mynetworks")) {
		if addr, isNetwork := model.FirstAddressOf(network); isNetwork && !addr.IsLoopback() {
			clients = append(clients, route.Mail{Client: "[" + addr.String() + "]", Helo: host, From: sender})
			break
		}
	}
	if offersLogin(server) {
		clients = append(clients, route.Mail{Client: model.Strangers()[0].Client, Helo: host, Login: model.AnyLocalPart})
	}
	return clients
}

func offersLogin(server *conf.Service) bool {
	return maincf.IsYes(server.Value("smtpd_sasl_auth_enable"))
}

// askIncoming sends from a stranger to hosted domains.
func (s *flowSurvey) askIncoming(service *conf.Service, recipients []string) {
	for _, recipient := range recipients {
		// A table that cannot be read may well have a real address.
		if tried := s.send(service, model.Strangers()[0], recipient); !tried.isGuess {
			s.noteFailures(tried, service, "mail for "+findings.Shorten(recipient))
		}
	}
}

// noteFailures records the settings that have stopped a message, which the subject describes.
func (s *flowSurvey) noteFailures(tried attempt, service *conf.Service, subject string) {
	if problem, isSetting := settingProblem(tried.Cause); isSetting {
		problem.Message = fmt.Sprintf("the service %s refuses mail: %s", service, tried.Reason)
		s.answers.add(badAnswer{problem: problem, cause: tried.Reason})
	}
	for _, dest := range tried.Destinations {
		problem, hasFailed := s.deliveryProblem(dest)
		if !hasFailed || s.isReportedAtEntry(tried, dest) {
			continue
		}
		problem.Message = fmt.Sprintf("%s is accepted by the service %s, but not delivered: %s", subject, service, problem.Message)
		s.answers.add(badAnswer{problem: problem, cause: cmp.Or(dest.SharedReason, dest.Reason)})
	}
}

// deliveryProblem returns the fault in the configuration that keeps an accepted message from one destination, if one is to be reported.
func (s *flowSurvey) deliveryProblem(dest route.Destination) (problem api.Problem, hasFailed bool) {
	transport, _, _ := strings.Cut(dest.Transport, ":")
	if transport == "smtp" && dest.Cause == route.CauseUnknownTransport {
		return api.Problem{}, false // Removing this service from master.cf is a way to turn off outgoing mail.
	}
	agent := s.Config.Transport(transport)
	if agent != nil && hasInvalidSetting(agent) && slices.Contains(s.Config.UsedServices(), agent) {
		return api.Problem{}, false // The audit of the configuration has reported it.
	}
	problem, hasFailed = s.DaemonProblem(transport)
	if hasFailed {
		return problem, true
	}
	problem, hasFailed = settingProblem(dest.Cause)
	problem.Message = dest.Reason
	return problem, hasFailed
}

// settingProblem returns the kind and the hint for a cause that lies in the configuration.
func settingProblem(cause route.Cause) (problem api.Problem, isSetting bool) {
	switch cause {
	case route.CauseInvalidConfig:
		return api.Problem{Kind: api.InvalidConfig, Hint: "correct that setting"}, true
	case route.CauseMissingTable:
		return api.Problem{Kind: api.MissingTable, Hint: "correct the name, or create the file"}, true
	case route.CauseUnknownTransport:
		hint := "add the service to master.cf, or correct content_filter or the *_transport parameter that names it"
		return api.Problem{Kind: api.UnknownTransport, Hint: hint}, true
	case route.CauseInvalidNextHop:
		return api.Problem{Kind: api.InvalidNextHop, Hint: "write host, [host] or [host]:port in relayhost or after the transport"}, true
	case route.CauseMailLoop:
		hint := `name another host as the next hop, or give the service behind a filter "-o content_filter="`
		return api.Problem{Kind: api.InvalidNextHop, Hint: hint}, true
	default:
		return api.Problem{}, false
	}
}

// isReportedAtEntry reports whether the failing transport or next hop comes from an entry, whose own check finds it.
func (s *flowSurvey) isReportedAtEntry(tried attempt, dest route.Destination) bool {
	transport, nexthop, _ := strings.Cut(dest.Transport, ":")
	return slices.ContainsFunc(tried.hits, func(hit model.Entry) bool {
		if !s.Uses[hit.Table].HasRole(catalog.Transport, catalog.Delivery, catalog.Access) {
			return false
		}
		if dest.Cause == route.CauseInvalidNextHop || dest.Cause == route.CauseMailLoop {
			return strings.HasSuffix(hit.Value, nexthop)
		}
		return strings.Contains(hit.Value, transport)
	})
}

// askBounces reports a service that refuses the null sender for every recipient whom other senders reach.
func (s *flowSurvey) askBounces(service *conf.Service, recipients []string) {
	bounce := model.Strangers()[0]
	bounce.From = "<>"
	var refused attempt
	for _, recipient := range recipients {
		if !s.send(service, model.Strangers()[0], recipient).isAccepted() {
			continue
		}
		refused = s.send(service, bounce, recipient)
		if !refused.isRefusedByRule() {
			return
		}
	}
	if !refused.isRefusedByRule() {
		return // No other sender reaches anybody either.
	}
	problem := api.Problem{
		Kind:    api.MailLost,
		Message: fmt.Sprintf("the service %s refuses the null sender <>, so your users never learn that a message has bounced", service),
		Hint:    "accept that sender, as RFC 5321 requires",
	}
	blamed := refused.lastHit(s.tables, func(hit model.Entry) bool { return s.Uses[hit.Table].HasRole(catalog.Access) })
	s.answers.add(badAnswer{problem: problem, blamed: blamed, cause: problem.Message})
}

// askAnybodyAdmitted reports a public service whose restrictions refuse all strangers, although the site hosts domains and has no other
// way to get their mail.
func (s *flowSurvey) askAnybodyAdmitted(mx *conf.Service, recipients []string) {
	if !mx.IsPublic() || mayTrustOtherHosts(mx) {
		return
	}
	var refused attempt
	for _, recipient := range recipients {
		if domain := mailaddr.Domain(recipient); s.IsHostName(domain) {
			continue
		}
		if s.isAcceptedAnywhere(recipient) {
			return
		}
		refused = s.send(mx, model.Strangers()[0], recipient)
		// The error and retry transports make smtpd(8) refuse a recipient too.
		if !s.isDeliverable(recipient) || !refused.isRefusedByRule() {
			return
		}
	}
	if !refused.isRefusedByRule() {
		return // The site hosts only the names of the host itself.
	}
	problem := api.Problem{
		Kind:    api.MailLost,
		Message: fmt.Sprintf("the service %s takes mail for %s from no other host: %s", mx, findings.Shorten(refused.Address), refused.Reason),
		Hint:    "use reject_unauth_destination instead, or add the gateway to mynetworks",
	}
	s.answers.add(badAnswer{problem: problem, cause: "nobody is admitted"})
}

// isAcceptedAnywhere reports whether some public service accepts a stranger's mail for a recipient.
func (s *flowSurvey) isAcceptedAnywhere(recipient string) bool {
	return slices.ContainsFunc(s.publicServices(), func(service *conf.Service) bool {
		return s.send(service, model.Strangers()[0], recipient).isAccepted()
	})
}

// isDeliverable reports whether mail for a recipient would be delivered if no restriction stopped it.
func (s *flowSurvey) isDeliverable(recipient string) bool {
	return slices.ContainsFunc(s.TracerAt(s.tables).Destinations(recipient), func(dest route.Destination) bool {
		return dest.Status == route.StatusDelivered
	})
}

// mayTrustOtherHosts reports whether a service has any means to tell a gateway or a user from a stranger.
func mayTrustOtherHosts(service *conf.Service) bool {
	server := service.Server()
	hasOtherNetworks := slices.ContainsFunc(dict.Words(server.Value("mynetworks")), func(network string) bool {
		addr, isNetwork := model.FirstAddressOf(network)
		return !isNetwork || !addr.IsLoopback()
	})
	hasTables := len(usesOf(service, catalog.Access)) > 0 || service.Command() == "postscreen"
	return hasOtherNetworks || hasTables || offersLogin(server) || maincf.IsYes(server.Value("smtpd_tls_ask_ccert"))
}
