package csvtable_test

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/dict/csvtable"
)

// options parses options of the form "columns=1,2 header=none".
func options(t *testing.T, text string) csvtable.Options {
	t.Helper()
	var opts csvtable.Options
	for word := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(word, "=")
		if name == "lenient" {
			opts.Lenient = true
		} else if err := opts.Set(name, strings.ReplaceAll(value, "_", " ")); err != nil {
			t.Fatalf("%s: %v", word, err)
		}
	}
	return opts
}

// load returns the entries of a file as "key=value|key=value", or else the error with its advice.
func load(r io.Reader, opts csvtable.Options) (string, csvtable.Report, error) {
	source, report, err := csvtable.Load(r, opts)
	if formatErr, ok := errors.AsType[*dict.FormatError](err); ok {
		advice := formatErr.Advice(func(option, value string) string { return option + "=" + value })
		return "", report, fmt.Errorf("%w; %s", err, advice)
	}
	if err != nil {
		return "", report, err
	}
	var entries []string
	for key, value := range source.All() {
		entries = append(entries, string(key)+"="+string(value))
	}
	return strings.Join(entries, "|"), report, nil
}

// savedList returns one list as a randomly chosen program or person would save it.
func savedList(t *testing.T, random *rand.Rand) []byte {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	rows := [][]string{
		{pick("", "SMTP:", "smtp:") + "Info@example.com", "ann@example.com"},
		{"sales@example.com", "ann@example.com, bob@example.com"},
		{pick("jörg@example.com", "jo\u0308rg@example.com"), `REJECT say "no"; twice`},
		{pick("@example.org", "'@example.org"), "smtp:[relay.example.org]:25"},
	}
	random.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	header := pick("", "key/value", "Alias/Target", "E-Mail Address/Forward to", "PrimarySmtpAddress/ForwardingSmtpAddress")
	if header != "" {
		rows = slices.Insert(rows, 0, strings.Split(header, "/"))
	}
	isReversed := header != "" && random.IntN(2) == 0

	separator, quotesAll := pick(",", ";", "\t"), random.IntN(2) == 0
	padding, before, after := pick("", "", " "), pick("", "", separator), pick("", "", separator)
	var lines []string
	for _, row := range rows {
		if isReversed {
			slices.Reverse(row)
		}
		for i, cell := range row {
			if quotesAll || strings.ContainsAny(cell, separator+`"`) {
				row[i] = `"` + strings.ReplaceAll(cell, `"`, `""`) + `"`
			}
		}
		lines = append(lines, before+strings.Join(row, padding+separator+padding)+after)
		if random.IntN(5) == 0 {
			lines = append(lines, pick("", "  ", separator+separator, `""`+separator+`""`, "# it's a \"comment"))
		}
	}
	title := pick("", "", "Mail aliases\n\n", "Aliases of 2024"+separator+separator+"\n")
	top := pick("", "", "sep="+separator+"\n", "#TYPE Selected.Microsoft.Exchange.Data.Directory.Management.Mailbox\n")
	text := strings.ReplaceAll(top+title+strings.Join(lines, "\n")+pick("", "\n", "\n\n"), "\n", pick("\n", "\r\n", "\r"))

	encodings := []encoding.Encoding{
		unicode.UTF8,
		unicode.UTF8BOM,
		unicode.UTF16(unicode.LittleEndian, unicode.UseBOM),
		unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	}
	saved, err := encodings[random.IntN(len(encodings))].NewEncoder().Bytes([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return saved
}

// TestLoad_OneListManyWays ensures that every combination of the ways to save a list gives the same table.
func TestLoad_OneListManyWays(t *testing.T) {
	t.Parallel()
	const want = `@example.org=smtp:[relay.example.org]:25|info@example.com=ann@example.com|` +
		`jörg@example.com=REJECT say "no"; twice|sales@example.com=ann@example.com, bob@example.com`
	random := rand.New(rand.NewPCG(51, 1))
	for range testkit.Size(200, 10_000) {
		saved := savedList(t, random)
		got, report, err := load(iotest.OneByteReader(bytes.NewReader(saved)), csvtable.Options{})
		if got != want || err != nil || len(report.Warnings) > 0 {
			t.Fatalf("%q\ngives %q, %v, %v", bytes.ReplaceAll(saved, []byte{0}, nil), got, report.Warnings, err)
		}
	}
}

// TestLoad_Layouts ensures that other lists are read as they are meant.
func TestLoad_Layouts(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, options, want string }{
		{"a@x\nb@x\n", "", "a@x=OK|b@x=OK"},
		{"Email,\na@x,\n", "", "a@x=OK"},
		{"Blocked senders\na@x\n", "value=REJECT_spam", "a@x=REJECT spam"},
		{"Email address,Display name\na@x,Ann Example\n", "", "a@x=Ann Example"},
		{"Email address,Display name\na@x,Ann Example\n", "value=OK", "a@x=OK"},
		{"Comment,Email\nfront desk,a@x\n", "", "a@x=OK"},
		{"address,goto,domain,active\na@x,b@y,x,1\n", "", "a@x=b@y"},
		{"Destination,Transport\nx.example,smtp:\n", "", "x.example=smtp:"},
		{"#,Alias,Target\n1,a@x,b@y\n", "", "a@x=b@y"},
		{"Exported by,ann@x\nDate,2024-01-02\n\nAlias,Target\na@x,b@y\n", "", "a@x=b@y"},
		{"Mailbox,,Details\nAlias,Target,Note\na@x,b@y,c\n", "", "a@x=b@y"},
		{"key,value\na@x,1\n\ufeffkey,value\nb@x,2\n", "", "a@x=1|b@x=2"},
		{"Name;Email\nExample, Ann;a@x\n", "columns=email", "a@x=OK"},
		{"Ann,a@x,b@y\nBob,c@x,\n", "columns=2,3 value=none", "a@x=b@y|c@x=none"},
		{"Postfach;Wohin\na@x;b@y,c@y\n", "header=1", "a@x=b@y,c@y"},
		{"Adres e-mail;Cel\na@x;b@y\n", "", "a@x=b@y"},
		{"sales,ann\na@x,b@y\n", "header=none", "a@x=b@y|sales=ann"},
		{"postmaster,root\na@x,b@y\n", "", "a@x=b@y|postmaster=root"},
		{"mail,bob\nsales,ann\nalias,target\n", "", "alias=target|mail=bob|sales=ann"},
		{"192.0.2.1,REJECT\n2001:db8::1,OK\n10,OK\n", "", "10=OK|192.0.2.1=REJECT|2001:db8::1=OK"},
		{"a@x|b@y\n", "separator=pipe", "a@x=b@y"},
		{"sep=|\na@x|b@y\n", "", "a@x=b@y"},
		{"j\xf6rg@x,b@y\n", "encoding=windows-1252", "jörg@x=b@y"},
		{"Email,Name\na@x,J\xf6rg\n", "columns=Email", "a@x=OK"},
		{"\"EmailAddresses\"\n\"SMTP:A@x;X400:C=US;A= ;smtp:b@x sip:c@x\"\nX500:/o=Example/cn=Ann A\n", "", "a@x=OK|b@x=OK"},
		{"Alias,Target\na@x,smtp:b@y\nc@x,\"b@y\r\nd@y\"\n", "", "a@x=b@y|c@x=b@y d@y"},
		{"\"ann b\"@x,b@y\n\u00a0c@x\x00,REJECT\u00a0no\n", "", `"ann b"@x=b@y|c@x=REJECT no`},
		{"a@x,'t Hart\nb@x,'=1\n", "", "a@x='t Hart|b@x==1"},
		{"```csv\na@x,b@y\n```\n", "", "a@x=b@y"},
		{"a@x,1\na@x,2\nb@x,\nTotal: 2\nc@x,3\n", "lenient", "a@x=1|c@x=3"},
		{"key,value\n", "", ""},
		{"To+Cc,Target\na@x,b@y\n", "columns=To+Cc,Target", "a@x=b@y"},
		{"a@x,b@y\nc@x,d@y,e@y\n", "lenient", "a@x=b@y"},
		{"a+b%c@x,\"error:5.1.1 moved, mailto:a@y\"\n", "", "a+b%c@x=error:5.1.1 moved, mailto:a@y"},
	} {
		got, _, err := load(strings.NewReader(c.text), options(t, c.options))
		if got != c.want || err != nil {
			t.Errorf("%q with %q: %q, %v; want %q", c.text, c.options, got, err, c.want)
		}
	}
}

// TestLoad_Refusals ensures that a file with an uncertain meaning is refused with its cause, and with the option that settles it.
func TestLoad_Refusals(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, options, want string }{
		{"Postfach;Wohin\na@x;b@y\n", "", "header=1 if it is a header, or header=none"},
		{"Kurzname,Benutzer\nsales,ann\n", "", "header=1"},
		{"Postfächer\na@x\n", "lenient", "header=1"},
		{"DisplayName,PrimarySmtpAddress\nAnn Example,a@x\n", "", "columns=PrimarySmtpAddress for a list"},
		{"Name,Alias,PrimarySmtpAddress\nAnn,ann,a@x\n", "", "contains the keys; use columns=PrimarySmtpAddress"},
		{"Email,Name,Department\na@x,Ann,Sales\n", "", "contains the values; use columns=Email"},
		{"Ann Example,a@x\nBob Sample,b@x\n", "lenient", "white space; use columns=2"},
		{"1,a@x\n2,b@x\n", "", "numbers"},
		{"a@x,1,2,3,4\n", "", "5 columns and no header"},
		{"a@x OK\nb@x c@y, d@y\n", "", "format=text"},
		{"a@x|b@y\n", "", "separator="},
		{"SMTP:a@x;smtp:b@x\n", "", "separator=comma if each address is a key"},
		{"Alias,Target\na@x,b@y\n", "columns=Alias,Goal", `no column "Goal", only "Alias", "Target"`},
		{"a@x,b@y\n", "columns=1,3", "no column 3"},
		{"a@x,b@y\n", "header=2", "line 2: no row"},
		{"a@x,b@y\nj\xf6rg@x,b@y\n", "lenient", "line 2: the CSV file is not UTF-8"},
		{"PK\x03\x04....", "", "workbook"},
		{"Alias,Target,Owner\na@x,b@y,Ann <c@y>\n", "lenient", `column 3 ("Owner") has addresses`},
		{"Domain,Relay,Spare\nx.example,a.example,b.example\n", "", `column 3 ("Spare") has host names`},
		{"Alias,Target,Fin\na@x,b@y,31 janvier 2099\n", "", `column 3 ("Fin") has dates`},
		{"Email addresses\na@x;b@x\n", "", "separator=comma if each address is a key"},
		{"a@x,b@y\n", "value=OK", "column 2 has addresses"},
		{"Alias,ForwardingSmtpAddress\nann,smtp:a@y\n", "", "has names"},
		{"Email 1,Email 2\na@x,b@x\n", "", "columns=Email 1+Email 2"},
		{"Email,Manager\na@x,b@x\n", "", "columns=Email for a list"},
		{"a@x,1,,01/02/2099\n", "lenient", "dates=day-first if it is 1 February 2099, or dates=month-first if it is 2 January"},
		{"a@x,1,,31/01/2099\nb@x,1,,1/31/2099\n", "", "line 2: the date \"1/31/2099\" has the month first, but"},
		{"a@x,1,,31/01/2099\n", "dates=month-first", "line 1: expiry"},
		{"a@x,b@y,,\na@x,c@y,,2099-01-31\n", "duplicates=join", "line 2: key \"a@x\" has another expiry on line 1"},
		{"a@x,OK\na@x,REJECT\n", "duplicates=join", "only recipients can be joined"},
		{"a@x,b@y\n", "columns=1,2+3-", "no column 3"},
		{"Email\na@x+b@x\n", "", "several addresses"},
		{"Email\nsmtp:a@x#smtp:b@x\n", "", "several addresses"},
		{"a@x,b@y%c@y\n", "", "several addresses"},
		{"Email\n\"{SMTP:a@x, smtp:b@...}\"\n", "", "instead of its content"},
		{"mail\nX'6ac3b672674078'\n", "", "instead of its content"},
		{"Alias,Target\na@x,\n", "lenient", "no row of the CSV file is usable"},

		{"a@x,b@y,c@y\n", "", "line 1: the CSV column 3 has addresses"},
		{"Alias,Target\na@x,b@y,c@y\n", "", "line 2: the row has a cell after column 2"},
		{strings.Repeat("a@x\n", 300) + "b@x,REJECT\n", "", "line 301: the row has a cell after column 1"},
		{"a@x,1\nb@x\n", "", "line 2: the value is empty"},
		{"a@x,1\n,2\n", "", "line 2: the key is empty"},
		{"a@x,1\nb@x,1\nc@x;1\n", "", "line 3: the key contains the separator ';'"},
		{"a@x,1\nA@x,2\n", "", "line 2: key \"a@x\" has a different value on line 1"},
		{"a@x,1\nb@x,\"2\nc@x,3\n", "lenient", "line 2: a quote is not closed"},
		{"a@x,\"1\nb@x,\"2\"\n", "lenient", "line 1: a quote is not closed"},
		{"a@x,\"say \\\"no\\\"\"\n", "", "line 1: text follows a closing quote"},
		{"a@x,1\nb@x\u200b,1\n", "", "line 2: invisible character"},
		{"a@x,“b@y”\n", "", "line 1: typographic quote"},
		{"'a@x','b@y'\n", "", "single quotes"},
		{"a@x,#N/A\n", "", "#N/A instead of its content"},
		{"Email\nMicrosoft.Exchange.Data.ProxyAddressCollection\n", "", "instead of its content"},
		{"a@x," + strings.Repeat("v", dict.MaxValueLen+1), "lenient", "at most 262144"},
		{"a@x," + strings.Repeat("v", 5<<20), "", "line 1: the line is longer"},
	} {
		got, _, err := load(strings.NewReader(c.text), options(t, c.options))
		if !errors.Is(err, dict.ErrBadSource) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.80q with %q: %.80q, %v; want %q", c.text, c.options, got, err, c.want)
		}
	}
}

// TestRead_Report ensures that the rows carry their metadata, and that the report accounts for every other line.
func TestRead_Report(t *testing.T) {
	t.Parallel()
	const text = "sep=;\nOur aliases\n\nExpires;Note;Alias;Target\n2030-01-01;\"fair;\nhall 2\";a@x;b@y\n;;;\n\n# old\n;;c@x;d@y\n"
	var rows []string
	report, err := csvtable.Read(strings.NewReader(text), csvtable.Options{}, &dict.Diagnostics{}, func(row csvtable.Row) {
		rows = append(rows, fmt.Sprintf("%d %s %s %q %q", row.Line, row.Key, row.Value, row.Note, row.Expires))
	})
	if err != nil {
		t.Fatal(err)
	}
	if want := []string{`5 a@x b@y "fair;\nhall 2" "2030-01-01"`, `10 c@x d@y "" ""`}; !slices.Equal(rows, want) {
		t.Errorf("rows %q, want %q", rows, want)
	}
	want := []string{
		`read as CSV: key in column 3 ("Alias"), value in column 4 ("Target"), note in column 2 ("Note"), ` +
			`expires in column 1 ("Expires")`,
		`skipped line 1 ("sep=" line), line 2 (title), lines 3, 7-8 (empty), line 4 (header), line 9 (comment)`,
	}
	if !slices.Equal(report.Summary(), want) {
		t.Errorf("report %+v: %q", report, report.Summary())
	}
}

// checkRoundTrip ensures that rows are read back exactly, and that no cell is a formula, at whichever separator a spreadsheet
// splits the file.
func checkRoundTrip(t *testing.T, rows []csvtable.Row, separator byte) {
	t.Helper()
	var file bytes.Buffer
	if err := csvtable.Write(&file, slices.Values(rows), separator); err != nil {
		t.Fatal(err)
	}

	describe := func(row csvtable.Row) string {
		return fmt.Sprintf("%q %q %q %q", row.Key, row.Value, row.Note, row.Expires)
	}
	var got, want []string
	for _, row := range rows {
		want = append(want, describe(row))
	}
	found := &dict.Diagnostics{}
	_, err := csvtable.Read(bytes.NewReader(file.Bytes()), csvtable.Options{}, found, func(row csvtable.Row) {
		got = append(got, describe(row))
	})
	warnings, rowErr := found.Result()
	if err != nil || rowErr != nil || len(warnings) > 0 || !slices.Equal(got, want) {
		t.Fatalf("%q\nis read as %s, %v, %v, %v\nwant %s", file.Bytes(), got, warnings, rowErr, err, want)
	}

	for _, guess := range ",;\t" {
		spreadsheet := csv.NewReader(bytes.NewReader(file.Bytes()))
		spreadsheet.Comma, spreadsheet.LazyQuotes, spreadsheet.FieldsPerRecord = guess, true, -1
		records, err := spreadsheet.ReadAll()
		if err != nil {
			t.Fatal(err)
		}
		for _, cell := range slices.Concat(records...) {
			if strings.IndexAny(strings.TrimSpace(cell), "=+-@＝＋－＠") == 0 {
				t.Fatalf("%q\nsplit at %q has the formula %q", file.Bytes(), guess, cell)
			}
		}
	}
}

// TestWrite_RoundTrip applies checkRoundTrip to random combinations of everything that has a meaning in a cell.
func TestWrite_RoundTrip(t *testing.T) {
	t.Parallel()
	pieces := []string{"a", "A", "1", "b@x", "=", "+", "-", "@", "＝", "'", `"`, ",", ";", "|", "\t", " ", "\n", "\r", "#", "#N/A",
		"%", "smtp:", "x500:", "postraft:", "key", "value", "alias", "sep=", "```", "\ufeff", "\u00a0", "\u200b", "é", "e\u0301", "\xff"}
	random := rand.New(rand.NewPCG(51, 2))
	text := func() string {
		var text string
		for range random.IntN(4) {
			text += pieces[random.IntN(len(pieces))]
		}
		return text
	}
	for round := range testkit.Size(300, 30_000) {
		rows := make([]csvtable.Row, random.IntN(5))
		for i := range rows {
			rows[i] = csvtable.Row{Key: []byte(text()), Value: []byte(text())}
			if round%3 == 0 {
				rows[i].Note, rows[i].Expires = text(), text()
			}
		}
		checkRoundTrip(t, rows, ",;\t|"[round%4])
	}
}

// TestWrite_Plain ensures that ordinary entries stay readable, and that only a file with non-ASCII text has a byte order mark.
func TestWrite_Plain(t *testing.T) {
	t.Parallel()
	for want, row := range map[string]csvtable.Row{
		"key,value\n'@example.com,\"a@x, b@x\"\n":          {Key: []byte("@example.com"), Value: []byte("a@x, b@x")},
		"\ufeffkey,value\njörg@x,smtp:[relay]:25\n":        {Key: []byte("jörg@x"), Value: []byte("smtp:[relay]:25")},
		"key,value,note,expires\na@x,REJECT no,'=why,7d\n": {Key: []byte("a@x"), Value: []byte("REJECT no"), Note: "=why", Expires: "7d"},
	} {
		var file strings.Builder
		if err := csvtable.Write(&file, slices.Values([]csvtable.Row{row}), 0); err != nil || file.String() != want {
			t.Errorf("%q, %v; want %q", file.String(), err, want)
		}
	}
}

// FuzzLoad ensures that no file breaks the reader, and that whatever it reads survives an export.
func FuzzLoad(f *testing.F) {
	for _, seed := range []string{
		"key,value,note\na@x,\"b,\"\"c\"\"\n\",n\n", "sep=;\r\nTitle\r\n\r\nAlias;Target\r\nSMTP:a@x;'=1\r\n",
		"\xff\xfea\x00@\x00x\x00\t\x00b\x00", "#TYPE x\n\"ProxyAddresses\"\n\"SMTP:a@x;x500:/o\"", "\"postraft:\"\"A\\n\"\"\",1\r",
	} {
		f.Add([]byte(seed), "")
		f.Add([]byte(seed), "2,Alias,,1")
		f.Add([]byte(seed), "1+Target,2-")
	}
	f.Fuzz(func(t *testing.T, file []byte, columns string) {
		opts := csvtable.Options{Lenient: true}
		_ = opts.Set("columns", columns) // An invalid selection leaves the default.
		source, _, err := csvtable.Load(bytes.NewReader(file), opts)
		if err != nil {
			if !errors.Is(err, dict.ErrBadSource) {
				t.Fatal(err)
			}
			return
		}
		var rows []csvtable.Row
		for key, value := range source.All() {
			rows = csvtable.AppendRows(rows, key, dict.PlainItem(value))
		}
		checkRoundTrip(t, rows, ',')
	})
}
