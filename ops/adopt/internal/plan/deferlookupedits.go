package plan

// This file puts the defer lookup, which is "check_recipient_access proxy:raft:postraft.defer", at the head of each restriction list that
// could reject mail for a new domain. It keeps the style of the list. With LOOKUP for those two words:
//
//	before                             after
//	permit_mynetworks, reject          LOOKUP, permit_mynetworks, reject
//	permit_mynetworks reject           LOOKUP permit_mynetworks reject
//	-o name=permit_mynetworks,reject   -o name=LOOKUP,permit_mynetworks,reject   with a comma inside LOOKUP too
//
// A service in master.cf can override a list with -o, so the lists are examined as each smtpd(8) process sees them.

import (
	"maps"
	"strings"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/route/restriction"
)

// parameterEdits has the new, unexpanded values of the parameters that a migration changes.
type parameterEdits = map[*observe.Parameter]string

// insertDeferLookups returns a copy of edits in which every restriction list that needs the defer lookup has it. It also returns the names
// of the parameters that it has changed.
func insertDeferLookups(settings *observe.Settings, edits parameterEdits) (allEdits parameterEdits, changed []string) {
	allEdits = parameterEdits{}
	maps.Copy(allEdits, edits)
	for _, view := range smtpdViews(settings) {
		// One insertion can fix several lists, because a list may include another as $name. So the search starts again after each.
		// No parameter needs more than one insertion.
		for range len(settings.ByName) {
			parameter := firstListWithoutLookup(view, allEdits)
			if parameter == nil {
				break
			}
			list := valueAfterEdits(parameter, allEdits)
			allEdits[parameter] = prependToList(parameter, restriction.DeferLookup, list)
			changed = append(changed, parameter.String())
		}
	}
	return allEdits, changed
}

// firstListWithoutLookup returns the first parameter that needs the defer lookup and lacks it even after the edits, or nil.
func firstListWithoutLookup(view smtpdView, edits parameterEdits) *observe.Parameter {
	valueOf := func(name string) string {
		return view.expandedValue(name, edits)
	}
	for _, name := range restriction.LackingDeferLookup(valueOf) {
		if parameter := view.parameter(name); parameter != nil {
			return parameter
		}
	}
	return nil
}

// prependToList returns the unexpanded list of a parameter with some words at its head.
func prependToList(parameter *observe.Parameter, head, list string) string {
	isInMasterCF := parameter.Service != ""
	hasBlanks := strings.ContainsAny(list, " \t")
	hasCommas := strings.Contains(list, ",")
	switch {
	case isInMasterCF && !hasBlanks: // An option -o can have white space only within braces.
		return observe.WithCommas(head) + "," + list
	case hasBlanks && !hasCommas:
		return head + " " + list
	default:
		return head + ", " + list
	}
}
