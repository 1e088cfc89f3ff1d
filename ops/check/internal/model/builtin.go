package model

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
		table := BuiltInTable(query.Table)
		if table == nil {
			return route.Answer{}, false
		}
		answer, err := LookupRaft(table, query)
		return answer, err == nil
	default:
		return route.Answer{}, false
	}
}

// BuiltInTable returns the entries or rules that a table has in its name, such as inline:{a=b}. It returns nil for any other table.
func BuiltInTable(table string) *fsm.Table {
	typ, name, _ := strings.Cut(dict.TrimProxy(table), ":")
	if !strings.HasPrefix(name, "{") {
		return nil
	}
	words := dict.Words(dict.Unbrace(name))
	switch {
	case typ == "inline":
		editor := EmptyTable().EditItems()
		for _, word := range words {
			key, value, _ := strings.Cut(dict.Unbrace(word), "=")
			editor.Set(dict.Fold([]byte(strings.TrimSpace(key))), dict.PlainItem([]byte(strings.TrimSpace(value))))
		}
		return editor.Table()
	case dict.IsPattern(typ):
		var text []byte
		for _, word := range words {
			text = append(append(text, dict.Unbrace(word)...), '\n')
		}
		lines, err := packed.Build(pattern.Entries(text))
		if err != nil {
			return nil
		}
		return fsm.DraftTable(lines, typ, dict.Settings{})
	default:
		return nil
	}
}
