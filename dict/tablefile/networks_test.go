package tablefile_test

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/dict/tablefile"
)

// load returns the rules that a file gives, or else the error with its advice. The options have the form "value=REJECT lenient".
func load(t *testing.T, typ, text, options string) (string, error) {
	t.Helper()
	var opts tablefile.Options
	var source dict.SourceOptions
	for word := range strings.FieldsSeq(options) {
		name, value, _ := strings.Cut(word, "=")
		if name == "lenient" {
			source.Lenient = true
		} else if err := opts.Set(name, value); err != nil {
			t.Fatal(err)
		}
	}
	file, err := tablefile.Load(strings.NewReader(text), "list", typ, source, opts)
	if refusal, ok := errors.AsType[*dict.FormatError](err); ok {
		return refusal.Error() + "; " + refusal.Advice(tablefile.Flag), err
	}
	if err != nil {
		return err.Error(), err
	}
	return string(pattern.Text(file.All())), nil
}

// TestLoad_NetworkLists ensures that lists of networks, as they are published or kept in a spreadsheet, become rules in their order.
func TestLoad_NetworkLists(t *testing.T) {
	t.Parallel()
	const both = "203.0.113.7\tREJECT\n2001:db8::/32\tREJECT\n"
	for _, c := range []struct{ text, options, want string }{
		{"# to block\n203.0.113.7\n\n2001:db8::/32\n203.0.113.7/32", "value=REJECT", both},
		{"\ufeff  203.0.113.7 \r\n2001:DB8::/32\r\n", "value=REJECT", both},
		{"; A list of 2030/01/02, by ann@x\n;\n203.0.113.7 ; case 1, \"new\n2001:db8::/32\t# 2030-01-02\n", "value=REJECT", both},
		{"// to block\n203.0.113.7#1\n;192.0.2.1\n2001:db8::/32 // 2\n", "value=REJECT", both},
		{"\xff\xfe:\x00:\x001\x00\r\x00\n\x00", "value=REJECT", "::1\tREJECT\n"},
		{"203.0.113.7 # 1\r2001:db8::/32\r", "value=REJECT", both},
		{"Network\n203.0.113.7\n2001:db8::/32\n", "value=REJECT", both},
		{"203.0.113.7;case 1\n2001:db8::/32;case 2\n", "value=REJECT", both},
		{"203.0.113.7\n192.0.2.1/24\n2001:db8::/32\n", "value=REJECT lenient", both},
		{"Network;Action;Comment\n192.0.2.9;OK;our partner\n192.0.2.0/24;REJECT;\n", "format=csv",
			"# our partner\n192.0.2.9\tOK\n192.0.2.0/24\tREJECT\n"},
	} {
		got, err := load(t, dict.TypeCIDR, c.text, c.options)
		if got != c.want || err != nil {
			t.Errorf("%q with %q: %q; want %q", c.text, c.options, got, c.want)
		}
	}
}

// TestLoad_Refusals ensures that a file that would give a wrong or useless table is refused with its cause, even if lenient.
func TestLoad_Refusals(t *testing.T) {
	t.Parallel()
	const workbook = "PK\x03\x04\x14\x00\x06\x00"
	for _, c := range []struct{ typ, text, options, want string }{
		{dict.TypeCIDR, "# to block\n192.0.2.0/24\n", "", "line 2: the file lists networks without a result; use --value REJECT"},
		{dict.TypeCIDR, "192.0.2.0/24\n", "format=text lenient", "--value REJECT"},
		{dict.TypeCIDR, "; A list\n192.0.2.0/24 ; case 1\n", "lenient", "--value REJECT"},
		{dict.TypeCIDR, "192.0.2.0/24\n", "format=csv", "--value REJECT"},
		{dict.TypeCIDR, "Network,Action\n192.0.2.0/24,OK\n", "lenient", "--format csv"},
		{dict.TypeCIDR, "192.0.2.0/24\n192.0.2.1/24\n", "value=REJECT", `line 2: the key of a cidr table`},
		{dict.TypeCIDR, "192.0.2.0/24 OK\n", "value=REJECT", "--format text"},
		{dict.TypeCIDR, "192.0.2.0/24;198.51.100.0/24\n", "value=REJECT", "column 2 has addresses"},
		{dict.TypeCIDR, "192.0.2.0/24 ; 198.51.100.0/24\n", "value=REJECT", "column 2 has addresses"},
		{dict.TypeCIDR, "spam.example\n", "value=REJECT lenient", "no row"},
		{dict.TypeCIDR, "192.0.2.1,OK\n192.0.2.1/32,REJECT\n", "format=csv", "line 2: network 192.0.2.1 has a different value on line 1"},
		{dict.TypeCIDR, "IP,Action,Expires\n192.0.2.1,OK,2099-01-31\n", "format=csv", "line 2: an import cannot add a temporary rule"},
		{dict.TypePCRE, "/a/\n", "value=REJECT", "not for the rules of a pcre table"},
		{dict.TypeHash, workbook, "lenient", "CSV UTF-8"},
		{dict.TypeHash, workbook, "format=csv", "CSV UTF-8"},
		{dict.TypeCIDR, workbook, "lenient", "CSV UTF-8"},
		{dict.TypeCIDR, workbook, "value=REJECT", "CSV UTF-8"},
	} {
		got, err := load(t, c.typ, c.text, c.options)
		if !errors.Is(err, dict.ErrBadSource) || !strings.Contains(got, c.want) {
			t.Errorf("%q as %s with %q: %q; want %q", c.text, c.typ, c.options, got, c.want)
		}
	}
}
