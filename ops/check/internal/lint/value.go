package lint

// This file checks values. Package syntax finds those that no daemon understands. What remains needs the site: a well-formed transport
// may be missing from master.cf, or lead back to the relay.

import (
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/dict/base/spelling"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/syntax"
)

// CheckValue checks a value in each of its roles.
func (c *Checker) CheckValue(e model.Entry, uses model.Uses) {
	for i := range uses {
		u := &uses[i]
		switch {
		case u.Values == catalog.AddressList || u.Values == catalog.LocalTargets:
			// Only a trace can tell what becomes of the members.
		case u.Values == catalog.OneAddress && u.Role == catalog.Other && uses.HasParameter(model.VirtualAliasMaps):
			// A table of aliases may also serve to rewrite senders, which are never lists.
		default:
			c.checkValueFor(e, u)
		}
	}
}

// checkValueFor reports the faults in the syntax of a value. If Postfix can use it, it checks where the value sends mail.
func (c *Checker) checkValueFor(e model.Entry, u *model.Use) {
	validator := syntax.Validator{Parameter: u.Parameter, Service: u.Service, Daemon: c.DaemonOf, IsTemplate: e.IsRule()}
	if u.Values == catalog.AccessAction {
		validator.Classes = dict.Words(u.Service.Value("smtpd_restriction_classes"))
	}
	isUsable := true
	for _, fault := range validator.Faults(u.Values, e.Value) {
		if fault.Kind != "" {
			isUsable = false
			message := "the value for " + findings.Shorten(e.Key) + " " + fault.Why
			problem := api.Problem{Kind: fault.Kind, Message: message, Hint: fault.Hint}
			c.ReportCaused(e, findings.WithCause(problem, "the value "+fault.Why, fault.Hint), fault.Cause)
		}
	}
	if !isUsable {
		return
	}

	if u.Values == catalog.AccessAction || u.Values == catalog.ContentAction {
		keyword, argument := syntax.SplitAction(e.Value)
		if e.DependsOnKey(argument) {
			return
		}
		if strings.EqualFold(keyword, "REDIRECT") {
			c.onRedirect(e, argument)
		}
	}
	if value, hasTransport := syntax.TransportIn(u.Values, e.Value); hasTransport {
		if validator.DaemonOf(value) == "smtp" {
			c.checkLoop(e, u, value)
		}
		c.checkService(e, value)
	}
}

// checkService reports a transport:nexthop whose transport is broken, or missing from master.cf.
func (c *Checker) checkService(e model.Entry, value string) {
	transport, _, hasColon := strings.Cut(value, ":")
	if transport == "" || e.DependsOnKey(transport) {
		return
	}
	if c.Config.Transport(transport) != nil {
		if problem, isBroken := c.DaemonProblem(transport); isBroken {
			cause := fmt.Sprintf("mail for the transport %q stays in the queue: %s", transport, problem.Message)
			problem = findings.WithCause(problem, cause, problem.Hint)
			problem.Message = fmt.Sprintf("%s names the transport %q, whose mail stays in the queue: %s",
				findings.Shorten(e.Key), transport, problem.Message)
			c.ReportCaused(e, problem, transport)
		}
		return
	}

	hint := "add the service to master.cf, or correct the name"
	var names []string
	for _, service := range c.Config.Services() {
		name, _, _ := strings.Cut(service.String(), "/")
		if c.Config.Transport(name) != nil {
			names = append(names, name)
		}
	}
	closest := spelling.Closest(transport, names)
	switch {
	case closest != "":
		hint = "did you mean " + closest + "?"
	case !hasColon || strings.ContainsAny(transport, ".["):
		hint = "write transport:nexthop, such as smtp:[mail.example.com]"
	}
	message := fmt.Sprintf("%s names the transport %q, which master.cf lacks, so mail stays in the queue",
		findings.Shorten(e.Key), findings.Shorten(transport))
	problem := api.Problem{Kind: api.UnknownTransport, Message: message, Hint: hint}
	c.ReportCaused(e, findings.WithCause(problem, findings.MissingTransport(transport), hint), transport)
}

// checkLoop reports a transport:nexthop with which smtp(8) connects to the relay itself.
func (c *Checker) checkLoop(e model.Entry, u *model.Use, value string) {
	_, nexthop, _ := strings.Cut(value, ":")
	if nexthop == "" || e.DependsOnKey(nexthop) {
		return
	}

	// A table that relays share can name one of them, and is wrong only there.
	var looping []string
	for _, relay := range c.Relays {
		if relay.Config.LoopsBack(nexthop) {
			looping = append(looping, relay.Name)
		}
	}
	if len(looping) == 0 && (len(c.Relays) > 0 || !c.Config.LoopsBack(nexthop)) {
		return
	}
	isKeyedByRecipient := u.Parameter == "transport_maps" || u.Parameter == "address_verify_transport_maps"
	if isKeyedByRecipient && c.isOverridden(e, nexthop) {
		return
	}
	problem := api.Problem{
		Kind:    api.InvalidNextHop,
		Message: fmt.Sprintf("the next hop %s for %s is the relay itself, so mail bounces", findings.Shorten(nexthop), findings.Shorten(e.Key)),
		Hint:    "name the server that is to get the mail",
		IsLoop:  true,
	}
	problem = findings.WithCause(problem, "the next hop "+findings.Shorten(nexthop)+" is the relay itself, so mail bounces", problem.Hint)
	c.ReportOn(looping, e, problem, nexthop)
}
