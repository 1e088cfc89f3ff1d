package tablecf

// This file expands the placeholders in result_format and in queries, as db_common_expand does in Postfix. For the key ann@example.com
// and the value bob@mx.example.net, they stand for:
//
//	%s  bob@mx.example.net    %S  ann@example.com    %1  com
//	%u  bob                   %U  ann                %2  example
//	%d  mx.example.net        %D  example.com        %%  a percent sign
//
// A query has no value yet, so there %s, %u and %d stand for the parts of the key too.

import (
	"fmt"
	"strings"

	"postraft/dict/mailaddr"
)

// A Format is the value of result_format.
type Format string

// Unformatted is the default format, which leaves a value as it is.
const Unformatted Format = "%s"

// Check returns an error if the format has an invalid placeholder.
func (f Format) Check() error {
	// This key and value have all parts, so the expansion reaches every placeholder.
	_, err := f.Apply("key@9.8.7.6.5.4.3.2.1", "value@example.com")
	return err
}

// Apply formats one value of a key. The result is nil if the format uses a part that is missing, in which case Postfix skips the value.
func (f Format) Apply(key, value string) ([]byte, error) {
	return expand(string(f), key, value, func(part string) string { return part })
}

// ExpandQuery fills in the placeholders of a query, and passes each part of the key through quote. The result is nil if the query uses a
// part that the key lacks, in which case Postfix does not ask the server.
func ExpandQuery(query, key string, quote func(part string) string) ([]byte, error) {
	return expand(query, key, key, quote)
}

func expand(template, key, value string, quote func(string) string) ([]byte, error) {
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
	local, domain := mailaddr.Split(address)
	switch verb {
	case "s":
		return address
	case "u":
		return local
	case "d":
		return domain
	}

	// A digit counts the labels of the domain from the right.
	labels := strings.FieldsFunc(domain, func(r rune) bool { return r == '.' })
	index := len(labels) - int(verb[0]-'0')
	if index < 0 {
		return ""
	}
	return labels[index]
}
