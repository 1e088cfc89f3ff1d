package route

import (
	"slices"
	"strings"
)

// maxRestrictionDepth limits how deeply restriction classes and access tables may nest restriction lists.
const maxRestrictionDepth = 100

// A verdict is the result of a restriction. At most one of its fields is set.
type verdict struct {
	permitted bool   // the rest of the current top-level list is skipped
	rejection *reply // the message is rejected or deferred with this reply
}

var (
	// dunno is Postfix's term for no decision: evaluation continues with the next restriction.
	dunno = verdict{}

	// permit ends the current top-level list. Later lists still apply.
	permit = verdict{permitted: true}
)

// serverConfigError returns the verdict for a restriction that Postfix cannot interpret. Unlike checker.reject, it is
// not subject to warn_if_reject.
func serverConfigError() verdict {
	return verdict{rejection: newReply(codeLocalError, statusConfigError, "Server configuration error")}
}

// lookupFailed returns the verdict for a table lookup that failed. Unlike checker.reject, it is not subject to
// warn_if_reject.
func lookupFailed(subj subject) verdict {
	return verdict{rejection: subj.lookupFailure()}
}

// A checker evaluates the restriction lists of one SMTP session. It models smtpd_check.c.
type checker struct {
	*services // the recorder, config and other services of the trace

	session *session

	// validated holds the addresses that rejectUnlisted has already checked. Postfix checks each only once.
	validated map[subject]bool

	// mayHavePermitted is true if a skipped check could have ended the current top-level list with a permit.
	mayHavePermitted bool
}

func newChecker(svc *services, sess *session) *checker {
	return &checker{
		services:  svc,
		session:   sess,
		validated: make(map[subject]bool),
	}
}

// evaluateList evaluates a top-level list. It returns the reply that rejects the message, or nil.
func (c *checker) evaluateList(list restrictionList, subj subject) *reply {
	c.mayHavePermitted = false
	v := c.evaluateAll(c.config.value(list.parameter), scope{
		list:    list,
		subject: subj,
	})

	// The rejection is not certain if a skipped check could have ended the list before it.
	if v.rejection != nil && c.mayHavePermitted {
		c.recorder.markInconclusive()
	}
	return v.rejection
}

// evaluateImplicit evaluates a built-in restriction that Postfix applies after a list even though the list does not
// name it. It returns the reply that rejects the message, or nil.
func (c *checker) evaluateImplicit(name string, list restrictionList, subj subject) *reply {
	v := c.evaluate(restriction{
		scope: scope{
			list:    list,
			subject: subj,
		},
		name:     name,
		spelling: name,
	})
	return v.rejection
}

// evaluateAll evaluates the restrictions in text until one of them decides (generic_checks).
func (c *checker) evaluateAll(text string, sc scope) verdict {
	sc.depth++
	if sc.depth > maxRestrictionDepth {
		c.explain(sc, "The restrictions form a loop.")
		return serverConfigError()
	}

	for _, r := range parseRestrictions(text, sc) {
		// A DISCARD action disables all further restrictions.
		if c.session.actions.discard {
			break
		}
		v := c.evaluate(r)
		if v != dunno {
			return v
		}
		if c.session.defersEitherWay() {
			break
		}
	}
	return dunno
}

// evaluate evaluates one restriction.
func (c *checker) evaluate(r restriction) verdict {
	switch builtInRestrictions[r.name] {
	case genericRestriction:
		return c.evaluateGeneric(r)
	case clientRestriction:
		return c.evaluateClient(r)
	case heloRestriction:
		return c.skip(r, "it depends on how the client begins the session")
	case senderRestriction:
		return c.evaluateSender(r)
	case recipientRestriction:
		return c.evaluateRecipient(r)
	case neutralRestriction:
		return dunno
	default:
		return c.evaluateClass(r)
	}
}

// evaluateGeneric evaluates a restriction that is valid in any context.
func (c *checker) evaluateGeneric(r restriction) verdict {
	switch r.name {
	case "permit":
		return permit
	case "reject":
		c.explain(r.scope, "The mail reaches the restriction reject.")
		code := c.config.number("reject_code")
		return c.reject(r.scope, r.subject.rejection(code, statusNotAuthorized, "Access denied"))
	case "defer":
		c.explain(r.scope, "The mail reaches the restriction defer.")
		code := c.config.number("defer_code")
		return c.reject(r.scope, r.subject.rejection(code, statusNotAccepting, "Try again later"))
	case "defer_if_permit":
		c.explain(r.scope, "The mail reaches the restriction defer_if_permit.")
		deferral := r.subject.rejection(codeTryAgainLater, statusPolicy, "defer_if_permit requested")
		c.session.requestDeferIfPermit(r.scope, deferral)
		return dunno
	case "defer_if_reject":
		c.explain(r.scope, "The mail reaches the restriction defer_if_reject.")
		deferral := r.subject.rejection(codeTryAgainLater, statusPolicy, "defer_if_reject requested")
		c.session.requestDeferIfReject(deferral)
		return dunno
	default: // check_policy_service
		return c.skipExternal(r)
	}
}

// evaluateClass evaluates a name that is not built in, and so should be one of smtpd_restriction_classes. See
// RESTRICTION_CLASS_README.
func (c *checker) evaluateClass(r restriction) verdict {
	if slices.Contains(c.config.words("smtpd_restriction_classes"), r.spelling) {
		return c.evaluateAll(c.config.value(r.spelling), r.scope)
	}
	if looksBuiltIn(r.name) {
		c.recorder.abort(r.list.parameter, "postraft does not know the restriction "+r.spelling+".")
		return dunno
	}
	c.explain(r.scope, "%q is neither an action nor a restriction.", r.spelling)
	return serverConfigError()
}

// evaluateClient evaluates a restriction on the client's name or IP address.
func (c *checker) evaluateClient(r restriction) verdict {
	switch {
	case r.name == "permit_mynetworks":
		return c.permitMynetworks(r)
	case !c.session.client.specified():
		return c.skip(r, reasonNoClient)
	case r.name == "check_client_access":
		return c.checkClientAccess(r)
	default: // the checks that need the DNS or the network interfaces
		return c.skipExternal(r)
	}
}

// permitMynetworks permits a client that is listed in mynetworks. An unspecified client is assumed not to be.
func (c *checker) permitMynetworks(r restriction) verdict {
	client := c.session.client
	if !client.specified() {
		return dunno
	}

	listed, err := c.lists.containsClient("mynetworks", client)
	if err != nil {
		return lookupFailed(r.subject)
	}
	if listed {
		c.explain(r.scope, "%s is in mynetworks, so the rest of this list is skipped.", client.addr)
		return permit
	}

	c.recorder.explain("mynetworks", "The address %s is not in mynetworks.", client.addr)
	if client.name == "" && c.lists.canMatchHostname("mynetworks") {
		c.skipClientName("mynetworks")
	}
	return dunno
}

// reject returns the verdict for a restriction that rejects the message, after warn_if_reject and defer_if_reject have
// been taken into account (smtpd_check_reject).
func (c *checker) reject(sc scope, rejection *reply) verdict {
	if sc.warnOnly {
		c.explain(sc, "Because of warn_if_reject, Postfix only logs %q.", rejection)
		return dunno
	}
	if rejection.isPermanent() && c.session.deferIfReject != nil {
		return verdict{rejection: c.session.deferIfReject}
	}
	return verdict{rejection: rejection}
}

// skip records a restriction that cannot be evaluated, without making the outcome uncertain. It returns dunno.
func (c *checker) skip(r restriction, reason string) verdict {
	c.recorder.skip(condition{
		parameter: r.list.parameter,
		check:     r.name,
		reason:    reason,
	})
	return dunno
}

// skipExternal records a restriction that needs the DNS or another server, and notes how it could change the outcome.
// It returns dunno.
func (c *checker) skipExternal(r restriction) verdict {
	// The address of a policy service is shown. The domain of a DNS list is not, because it may contain an account key.
	check := r.name
	if r.name == "check_policy_service" {
		check += " " + r.argument
	}
	c.recorder.skip(condition{
		parameter: r.list.parameter,
		check:     check,
		reason:    "it depends on the network or on another program",
	})

	// A permit_* restriction can only permit, a reject_* restriction can only reject, and a check_* can do either.
	canPermit := !strings.HasPrefix(r.name, "reject_")
	canReject := !strings.HasPrefix(r.name, "permit_") && !r.warnOnly
	if canPermit {
		c.mayHavePermitted = true
	}
	if canReject {
		c.recorder.markMayReject()
	}
	return dunno
}

// skipClientName records that a parameter could match the client's name, which the caller did not specify.
func (c *checker) skipClientName(parameter string) {
	c.recorder.skip(condition{
		parameter: parameter,
		check:     "an entry for the name of the client",
		reason:    "the client was not given as NAME[IP]",
	})
}

// explain records a step for the top-level list of sc.
func (c *checker) explain(sc scope, format string, args ...any) {
	c.recorder.explain(sc.list.parameter, format, args...)
}
