package aliases

// This file words the problems of an alias. A message never quotes an entry that the caller may not see.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
)

// maxNamedAddresses is how many undeliverable addresses a message names.
const maxNamedAddresses = 3

func describe(cand *candidate, faults []fault, corrections []correction) (message, hint string) {
	subject := findings.Shorten(cand.Key)
	first := faults[0]
	isIndirect := func(f fault) bool { return !namesAddress(cand.members, f.address) }
	switch {
	case cand.verdict.isPrivate && first.kind != api.AliasLoop && slices.ContainsFunc(faults, isIndirect):
		return "mail for " + subject + " fails at an entry that the token may not see", "ask an operator to check it"
	case first.kind == api.AliasLoop && len(cand.verdict.loop) > 0 && !cand.verdict.isPrivate:
		return "mail for " + subject + " fails, because its aliases form a loop: " + describeLoop(cand.verdict.loop),
			"remove the member that leads back"
	case first.kind == api.MailLost:
		return subject + " leads to " + joinAddresses(faults) + ", whose mail does not arrive: " + publicReason(cand, first, "it is refused"),
			"replace or remove the member"
	case first.kind == api.AliasLoop:
		return "mail for " + subject + " fails: " + publicReason(cand, first, "its aliases form a loop or exceed a limit"),
			"remove the member that leads back, or shorten the list"
	case first.kind == api.UnknownTransport:
		return "mail for " + subject + " stays in the queue: " + publicReason(cand, first, "master.cf lacks its transport"),
			"add the service to master.cf, or correct the transport"
	case first.kind == api.InvalidAddress && first.address == "":
		return subject + " has no members, so Postfix defers its mail", "add a member, or delete the alias"
	case first.kind == api.InvalidAddress:
		return subject + " leads to " + joinAddresses(faults) + ", which Postfix takes for malformed", "correct the address"
	}

	verb := plural.Form(len(faults), "does", "do")
	return fmt.Sprintf("%s leads to %s, which %s not exist", subject, joinAddresses(faults), verb), hintForUnknown(corrections)
}

// causesOf returns what other aliases may have in common with faults of one kind. hint is that of their problem.
func causesOf(cand *candidate, faults []fault, corrections []correction, hint string) []api.Cause {
	first := faults[0]
	switch {
	case cand.verdict.isPrivate || first.address == "":
		return nil
	case first.kind == api.AliasLoop && len(cand.verdict.loop) > 0:
		return []api.Cause{{Text: "the aliases form a loop: " + describeLoop(cycleOf(cand.verdict.loop)), Hint: hint}}
	case first.kind == api.AliasLoop:
		return []api.Cause{{Text: "mail fails: " + first.reason, Hint: hint}}
	case len(faults) > maxNamedAddresses:
		// One cause for each would make two nested lists fill the screen.
		return []api.Cause{{Text: "mail cannot be delivered to " + joinAddresses(faults), Hint: hint}}
	}

	var causes []api.Cause
	for _, f := range faults {
		address := findings.Shorten(f.cause())
		cause := api.Cause{Hint: hint}
		switch f.kind {
		case api.UnknownTransport:
			cause.Text = findings.MissingTransport(f.transport)
		case api.MailLost:
			cause.Text = address + " gets no mail: " + f.reason
		case api.InvalidAddress:
			cause.Text = "Postfix takes " + address + " for malformed"
		default:
			isForOther := func(fix correction) bool { return fix.mistake != f.address }
			cause.Text = address + " does not exist"
			cause.Hint = hintForUnknown(slices.DeleteFunc(slices.Clone(corrections), isForOther))
		}
		if !slices.Contains(causes, cause) {
			causes = append(causes, cause)
		}
	}
	return causes
}

// cycleOf returns the loop at the end of a path, starting at its lowest address: both "x -> b -> a -> b" and "a -> b -> a" become "a -> b -> a".
func cycleOf(path []string) []string {
	last := len(path) - 1
	cycle := path[slices.Index(path, path[last]):last]
	start := slices.Index(cycle, slices.Min(cycle))
	return slices.Concat(cycle[start:], cycle[:start+1])
}

// describeLoop joins the addresses of a loop with arrows, and leaves out the middle of a long one.
func describeLoop(loop []string) string {
	const shownAtEachEnd = 4
	if len(loop) > 2*shownAtEachEnd {
		loop = slices.Concat(loop[:shownAtEachEnd], []string{"…"}, loop[len(loop)-shownAtEachEnd:])
	}
	return strings.Join(loop, " -> ")
}

// publicReason returns the reason of a fault, or a general one if the reason could quote a hidden entry.
func publicReason(cand *candidate, f fault, general string) string {
	if cand.verdict.isPrivate {
		return general
	}
	return f.reason
}

// namesAddress reports whether an address is one of the members in a list.
func namesAddress(members, address string) bool {
	return slices.ContainsFunc(dict.RecipientAddresses(members), func(member string) bool {
		return strings.EqualFold(member, address)
	})
}

func joinAddresses(faults []fault) string {
	var addresses []string
	for _, f := range faults[:min(len(faults), maxNamedAddresses)] {
		addresses = append(addresses, findings.Shorten(f.address))
	}
	if len(faults) > maxNamedAddresses {
		return fmt.Sprintf("%s and %d more", strings.Join(addresses, ", "), len(faults)-maxNamedAddresses)
	}
	return strings.Join(addresses, " and ")
}
