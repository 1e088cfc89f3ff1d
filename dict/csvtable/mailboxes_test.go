package csvtable_test

import (
	"errors"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"postraft/dict"
	"postraft/dict/csvtable"
)

// An importCase is a file with its options, and either the table that it gives or a part of its refusal.
type importCase struct {
	file    string
	options string
	want    string
	refusal string
}

func checkImports(t *testing.T, cases []importCase) {
	t.Helper()
	for _, c := range cases {
		got, _, err := load(strings.NewReader(c.file), options(t, c.options))
		if c.refusal == "" && (got != c.want || err != nil) {
			t.Errorf("%q with %q: %q, %v; want %q", c.file, c.options, got, err, c.want)
		}
		if c.refusal != "" && (!errors.Is(err, dict.ErrBadSource) || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%q with %q: %q, %v; want the refusal %q", c.file, c.options, got, err, c.refusal)
		}
	}
}

// TestLoad_RowWithoutAddress ensures that an account without a mailbox is skipped and reported, unless its key may have been lost.
func TestLoad_RowWithoutAddress(t *testing.T) {
	t.Parallel()
	const users = "Name,Proxy addresses,User principal name\nAdmin,,admin@x\nAnn,SMTP:ann@x,ann@x\nRoom,,room@x\n"
	checkImports(t, []importCase{
		{file: users, options: "columns=Proxy_addresses", want: "ann@x=OK"},
		{file: "Name,mail,proxyAddresses\nAnn,ann@x,\nAdmin,-,n/a\n", options: "columns=mail+proxyAddresses", want: "ann@x=OK"},
		{file: "Alias,Target,Note\na@x,b@y,\n,,unused\n", want: "a@x=b@y"},
		{file: "Ann,ann@x\nAdmin,\n", options: "columns=2", want: "ann@x=OK"},

		{file: users + "Bob,", options: "columns=Proxy_addresses", refusal: "line 5: the key is empty, and the row has only 2 of 3"},
		{file: "Ann,ann@x\nBob", options: "columns=2", refusal: "line 2: the key is empty"},
		{file: "Alias,Target,Note\na@x,b@y,\n,c@y,\n", refusal: "line 3: the key is empty"},
		{file: "Name,Email\nAnn,\nBob,\n", options: "columns=Email", refusal: `no row of the CSV file has a key in column 2 ("Email")`},
	})

	_, report, err := load(strings.NewReader(users), options(t, "columns=Proxy_addresses"))
	summary := strings.Join(report.Summary(), "\n")
	if err != nil || len(report.Warnings) > 0 || !strings.Contains(summary, "lines 2, 4 (no address)") {
		t.Errorf("the summary is %q, with %v, %v", summary, report.Warnings, err)
	}
}

// TestLoad_OrderOfAddresses ensures that a cell gives the same keys in any order, with any delimiter and any other type.
func TestLoad_OrderOfAddresses(t *testing.T) {
	t.Parallel()
	const want = "a@x=OK|b@x=OK|c@x=OK"
	others := []string{"FAX:+49 30 1234", "X500:/o=Org/cn=Ann A", "NOTES:Archer, Ann@Notes", "X400:c=US;a= ;s=ann@x.test;", "sip:s@x"}
	var cases []importCase
	for _, other := range others {
		for _, delimiter := range []string{";", "; ", ",", ", ", " ", "+", "%", "|", "\n"} {
			for _, order := range [][]string{
				{other, "SMTP:a@x", "smtp:b@x"},
				{"smtp:b@x", other, "SMTP:a@x"},
				{"SMTP:a@x", "smtp:b@x", other},
			} {
				rows := `"` + strings.Join(order, delimiter) + "\"\nSMTP:c@x\n"
				cases = append(cases,
					importCase{file: "EmailAddresses\n" + rows, want: want},
					importCase{file: rows, options: "columns=1", want: want})
			}
		}
	}
	checkImports(t, cases)

	checkImports(t, []importCase{
		{file: "Email\n\"FAX:12;a@x.test;smtp:b@x\"\n", want: "a@x.test=OK|b@x=OK"},
		{file: "Email\n\"a@x,smtp:b@x\"\n", want: "a@x=OK|b@x=OK"},
		{file: "Alias,Target\na@x,FAX:12 smtp:b@y\n", want: "a@x=b@y"},
		{file: "FAX:12;SMTP:a@x\n", refusal: "separator=comma if each address is a key"},

		// These are no lists.
		{file: "a@x,\"error:5.1.1 moved, smtp:a@y\"\n", want: "a@x=error:5.1.1 moved, smtp:a@y"},
		{file: "a@x,REJECT write to smtp:a@y\n", want: "a@x=REJECT write to smtp:a@y"},
		{file: "a@x,FILTER smtp:[relay]:25\n", want: "a@x=FILTER smtp:[relay]:25"},
		{file: "a@x,fax:12\n", want: "a@x=fax:12"},
		{file: "2001:db8::1;smtp:a@y\n", want: "2001:db8::1=a@y"},
	})
}

// TestLoad_JoinedKeys ensures that two addresses which have lost their separator are refused, and that other keys are not.
func TestLoad_JoinedKeys(t *testing.T) {
	t.Parallel()
	const refusal = `line 3: the key has more than one "@"`
	checkImports(t, []importCase{
		{file: "a@x\nb@x\nc@x.testd@x.test\n", refusal: refusal},
		{file: "a@x\nb@x\nSMTP:c@xd@x;smtp:e@x\n", options: "columns=1 separator=comma", refusal: refusal},
		{file: "a@x\nb@x\njörg@x.testd@x.test\n", refusal: refusal},
		{file: "Email\n\"a@b\"@x\n@x\nuser@\nx.test\nroot\n<>\n192.0.2\n",
			want: `"a@b"@x=OK|192.0.2=OK|<>=OK|@x=OK|root=OK|user@=OK|x.test=OK`},
	})
}

func inUTF16(t *testing.T, order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	t.Helper()
	encoded, err := unicode.UTF16(order, mark).NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

// TestLoad_MixedEncodings ensures that lines which were appended to UTF-16 are refused, and that names in other scripts are not.
func TestLoad_MixedEncodings(t *testing.T) {
	t.Parallel()
	saved := func(text string) string { return inUTF16(t, unicode.LittleEndian, unicode.UseBOM, text) }
	const refusal = "line 2: the key has no ASCII character"
	const oddLength = "line 2: the file is UTF-16, but ends in the middle of a character"
	cases := []importCase{
		{file: saved("a@x\r\n") + "team@x\r\nsale@x\r\n", refusal: refusal},
		{file: saved("a@x\r\n") + "team@x\r\nsales@x\r\n", refusal: oddLength},
		{file: saved("Email\r\n") + "team@x\r\n", refusal: refusal},
		{file: saved("a.test\r\n") + "bb.test\n", refusal: refusal},
		{file: saved("a.test\r\n") + "b.test\n", refusal: oddLength},
		{file: saved("Email,Note\r\n") + "team@x,new\r\n", refusal: refusal},

		{file: saved("иван\r\nпётр\r\n"), want: "иван=OK|пётр=OK"},
		{file: saved("a@x,b@y\r\nиван,c@y\r\n"), want: "a@x=b@y|иван=c@y"},
		{file: saved("a@x\r\n山田@例え.jp\r\n"), want: "a@x=OK|山田@例え.jp=OK"},
		{file: "a@x\nиван\n", want: "a@x=OK|иван=OK"},
	}
	checkImports(t, cases)

	for _, c := range cases {
		_, err := csvtable.ToUTF8([]byte(c.file), "")
		if (err != nil) != (c.refusal != "") {
			t.Errorf("ToUTF8(%q): %v; want the refusal %q", c.file, err, c.refusal)
		}
	}
}

// TestLoad_UTF16WithoutMark ensures that such a file is refused with the option that reads it.
func TestLoad_UTF16WithoutMark(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"a@x\r\n", "Alias,Target\r\na@x,OK\r\n", "\"Email\"\n\"a@x\"\n", "Адреса почты\n\nEmail\na@x\n"} {
		little := inUTF16(t, unicode.LittleEndian, unicode.IgnoreBOM, text)
		big := inUTF16(t, unicode.BigEndian, unicode.IgnoreBOM, text)
		checkImports(t, []importCase{
			{file: little, options: "lenient", refusal: "encoding=utf-16le"},
			{file: little, options: "encoding=utf-16le", want: "a@x=OK"},
			{file: big, refusal: "encoding=utf-16be"},
			{file: big, options: "encoding=utf-16be", want: "a@x=OK"},
		})
	}
}
