package check

import (
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/route"
)

// lookupBuiltIn answers a query from a table whose content is part of its name, so that it needs neither Postfix nor its relay.
// isBuiltIn is false for any other table, and for a malformed one.
func lookupBuiltIn(query route.Query) (answer route.Answer, isBuiltIn bool) {
	typ, name, _ := strings.Cut(dict.TrimProxy(query.Table), ":")
	hasBraces := strings.HasPrefix(name, "{")
	switch {
	case typ == "static":
		return route.Answer{Found: true, Value: dict.Unbrace(name)}, true
	case typ == "inline" && hasBraces:
		for _, word := range dict.Words(dict.Unbrace(name)) {
			key, value, isPair := strings.Cut(dict.Unbrace(word), "=")
			if !isPair {
				return route.Answer{}, false
			}
			if strings.EqualFold(strings.TrimSpace(key), query.Key) {
				answer = route.Answer{Found: true, Value: strings.TrimSpace(value)}
			}
		}
		return answer, true
	case dict.IsPattern(typ) && hasBraces:
		var text []byte
		for _, word := range dict.Words(dict.Unbrace(name)) {
			text = append(append(text, dict.Unbrace(word)...), '\n')
		}
		lines, err := packed.Build(pattern.Entries(text))
		if err == nil {
			answer, err = lookupRaft(fsm.DraftTable(lines, typ, dict.Settings{}), query)
		}
		return answer, err == nil
	default:
		return route.Answer{}, false
	}
}
