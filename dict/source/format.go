package source

import (
	"cmp"
	"fmt"
	"strings"
)

// resultFormat returns the template for values. Only ldap_table(5) also knows it by its old name, result_filter.
func (f *file) resultFormat() string {
	if f.kind == kindLDAP {
		return cmp.Or(f.settings["result_format"], f.settings["result_filter"], "%s")
	}
	return cmp.Or(f.settings["result_format"], "%s")
}

// checkFormat returns an error if result_format has an invalid placeholder.
func (f *file) checkFormat() error {
	// This key and value have all parts, so the expansion reaches every placeholder.
	_, err := expand(f.resultFormat(), "key@9.8.7.6.5.4.3.2.1", "value@example.com")
	return err
}

// expand applies a result_format as db_common_expand does in Postfix. %s, %u and %d stand for the value, its local part and its
// domain, and %S, %U and %D for those of the key. %1 to %9 are the labels of the key's domain, from the right. The result is nil
// if the template uses a part that is missing.
func expand(template, key, value string) ([]byte, error) {
	return expandQuoted(template, key, value, func(part string) string { return part })
}

// expandQuoted is expand for a query, in which each part passes through quote.
func expandQuoted(template, key, value string, quote func(string) string) ([]byte, error) {
	var result []byte
	for rest := template; rest != ""; {
		literal, after, found := strings.Cut(rest, "%")
		result = append(result, literal...)
		if !found {
			break
		}
		verb := after[:min(1, len(after))]
		rest = after[len(verb):]

		var part string
		switch verb {
		case "%":
			result = append(result, '%')
			continue
		case "s", "u", "d":
			part = addressPart(value, verb)
		case "S", "U", "D", "1", "2", "3", "4", "5", "6", "7", "8", "9":
			part = addressPart(key, strings.ToLower(verb))
		default:
			return nil, fmt.Errorf("result_format = %s: %%%s cannot be used here", template, verb)
		}
		if part == "" {
			return nil, nil
		}
		result = append(result, quote(part)...)
	}
	return result, nil
}

// addressPart returns the part of an address that a verb selects, or "" if the address lacks it.
func addressPart(address, verb string) string {
	local, domain := splitAddress(address)
	switch verb {
	case "s":
		return address
	case "u":
		return local
	case "d":
		return domain
	}
	labels := strings.FieldsFunc(domain, func(r rune) bool { return r == '.' })
	index := len(labels) - int(verb[0]-'0')
	if index < 0 {
		return ""
	}
	return labels[index]
}

// splitAddress splits an address at its last "@". Without one, the whole text is the local part.
func splitAddress(address string) (local, domain string) {
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address, ""
	}
	return address[:at], address[at+1:]
}
