package csvtable_test

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"postraft/dict"
	"postraft/dict/csvtable"
)

// waysToSave yields a sheet as spreadsheets and PowerShell save it. In the sheet, " | " separates the cells.
func waysToSave(t *testing.T, sheet string) iter.Seq[[]byte] {
	ways := []struct {
		separator string
		lineEnd   string
		quotesAll bool
		encoding  encoding.Encoding
	}{
		{separator: ",", lineEnd: "\n", encoding: unicode.UTF8},
		{separator: ";", lineEnd: "\r\n", encoding: unicode.UTF8BOM},
		{separator: "\t", lineEnd: "\r\n", encoding: unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)},
		{separator: ",", lineEnd: "\r\n", quotesAll: true, encoding: unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)},
	}
	return func(yield func([]byte) bool) {
		for _, way := range ways {
			var text strings.Builder
			for line := range strings.Lines(strings.TrimSpace(sheet)) {
				cells := strings.Split(line, " |")
				for i, cell := range cells {
					cells[i] = strings.TrimSpace(cell)
					if way.quotesAll || strings.Contains(cell, way.separator) {
						cells[i] = `"` + cells[i] + `"`
					}
				}
				text.WriteString(strings.Join(cells, way.separator) + way.lineEnd)
			}
			saved, err := way.encoding.NewEncoder().Bytes([]byte(text.String()))
			if err != nil {
				t.Fatal(err)
			}
			if !yield(saved) {
				return
			}
		}
	}
}

// describeSource returns the entries as "key=value", and then the notes and the temporary values with their local time.
func describeSource(source *dict.Source) string {
	var parts []string
	for key, value := range source.All() {
		parts = append(parts, fmt.Sprintf("%s=%s", key, value))
	}
	for _, a := range source.Annotations() {
		if a.Value != nil {
			parts = append(parts, fmt.Sprintf("%s=%s until %s", a.Key, a.Value, a.Expires.Local().Format(time.DateTime)))
		}
		if a.Note != "" {
			parts = append(parts, fmt.Sprintf("%s # %s", a.Key, a.Note))
		}
	}
	return strings.Join(parts, "|")
}

// followAdvice loads a file, and adds the first option that each refusal suggests. It returns the table and those options.
func followAdvice(t *testing.T, file []byte, opts csvtable.Options) (table, advice string) {
	t.Helper()
	var followed []string
	for range 4 {
		source, _, err := csvtable.Load(bytes.NewReader(file), opts)
		if err == nil {
			return describeSource(source), strings.Join(followed, " ")
		}
		refusal, ok := errors.AsType[*dict.FormatError](err)
		if !ok || len(refusal.Remedies) == 0 {
			return err.Error(), strings.Join(followed, " ")
		}
		remedy := refusal.Remedies[0]
		followed = append(followed, remedy.Option+"="+remedy.Value)
		if err := opts.Set(remedy.Option, remedy.Value); err != nil {
			t.Fatalf("%v: the advice %v is invalid: %v", refusal, remedy, err)
		}
	}
	return "still refused", strings.Join(followed, " ")
}

// TestLoad_Exports ensures that each kind of export, however it is saved, gives the right table: at once if it is certain, and
// otherwise with the options that its refusal suggests.
func TestLoad_Exports(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ sheet, options, advice, want string }{
		"Microsoft 365 users": {
			sheet: `Alternate email address | Display name | Licenses | Proxy addresses | User principal name | When created
				home@z | Ann Archer | A+B | smtp:sales@x+SMTP:Ann@x+SPO:SPO_1@SPO_2 | login@x | 2020-01-05 10:00:00Z
				 | Cy Cole | A | SIP:cy@x+SMTP:cy+news@x+smtp:+4930@x | cy@x | 2021-03-04 09:00:00Z`,
			advice: "columns=Proxy addresses",
			want:   "+4930@x=OK|ann@x=OK|cy+news@x=OK|sales@x=OK",
		},
		"Exchange 5.5": {
			sheet: `Obj-Class | Alias Name | E-mail Addresses | Secondary-Proxy-Addresses
				Mailbox | ann | MS:ORG/SITE/ANN%SMTP:ann@x%X400:c=US;a= ;p=Org;%CCMAIL:Archer, Ann at Site | smtp:a%b@x%smtp:c@x
				Mailbox | bob | SMTP:bob@x |`,
			advice: "columns=E-mail Addresses+Secondary-Proxy-Addresses",
			want:   "a%b@x=OK|ann@x=OK|bob@x=OK|c@x=OK",
		},
		"Exchange's Alias": {
			sheet: `Alias | PrimarySmtpAddress
				ann.archer | ann@x
				bob | bob@x`,
			advice: "columns=PrimarySmtpAddress",
			want:   "ann@x=OK|bob@x=OK",
		},
		"Exchange mailboxes, few of which are forwarded": {
			sheet: `Name | Alias | PrimarySmtpAddress | EmailAddresses | ForwardingSmtpAddress
				Ann | ann | ann@x | SMTP:ann@x smtp:a@x X500:/o=Org/cn=Ann A | smtp:home@z
				Bob | bob | bob@x | SMTP:bob@x |`,
			advice: "columns=PrimarySmtpAddress+EmailAddresses",
			want:   "a@x=OK|ann@x=OK|bob@x=OK",
		},
		"Active Directory": {
			sheet: `mail | proxyAddresses
				ann@x | SMTP:ann@x;smtp:a@x
				bob@x |`,
			advice: "columns=mail+proxyAddresses",
			want:   "a@x=OK|ann@x=OK|bob@x=OK",
		},
		"proxy addresses that map to the primary one": {
			sheet: `EmailAddresses | PrimarySmtpAddress
				SMTP:ann@x+smtp:a@x | ann@x`,
			want: "a@x=ann@x|ann@x=ann@x",
		},
		"Google users": {
			sheet: `First Name [Required] | Email Address [Required] | Recovery Email | Work Secondary Email | Last Sign In [READ ONLY]
				Ann | ann@x | home@z | work@z | 2024/01/05 10:00:00
				Bob | bob@x | | | Never logged in`,
			advice: "columns=Email Address [Required]",
			want:   "ann@x=OK|bob@x=OK",
		},
		"Google users with aliases": {
			sheet: `primaryEmail | name.fullName | aliases.0 | aliases.1
				ann@x | Ann Archer | a@x | aa@x
				bob@x | Bob Baker | |`,
			advice: "columns=primaryEmail+aliases.0+aliases.1",
			want:   "a@x=OK|aa@x=OK|ann@x=OK|bob@x=OK",
		},
		"Google groups": {
			sheet: `Group Email [Required] | Member Email | Member Type | Member Role
				team@x | bob@x | USER | OWNER
				all@x | team@x | GROUP | MEMBER
				Team@x | ann@x | USER | MEMBER
				team@x | Bob@x | USER | MEMBER`,
			advice: "duplicates=join",
			want:   "all@x=team@x|team@x=bob@x, ann@x",
		},
		"groups whose members are called email": {
			sheet: `group | role | email
				team@x | OWNER | ann@x
				team@x | MEMBER | bob@x`,
			advice: "columns=group,email duplicates=join",
			want:   "team@x=ann@x, bob@x",
		},
		"a group with notes, an end and a past member": {
			sheet: `Alias | Member | Comment | Until
				fair@x | ann@x | hall 2 | 31/01/2099
				fair@x | cy@x | | 01/02/2020
				fair@x | bob@x | stand 7 | 31/01/2099`,
			advice: "duplicates=join",
			want:   "fair@x=ann@x, bob@x until 2099-01-31 23:59:59|fair@x # hall 2; stand 7",
		},
		"a column for each member": {
			sheet: `Alias | Member 1 | Member 2 | Member 3 | Comment
				team@x | ann@x | bob@x | | sales
				solo@x | - | cy@x | |`,
			advice: "columns=Alias,Member 1+Member 2+Member 3,Comment",
			want:   "solo@x=cy@x|team@x=ann@x, bob@x|team@x # sales",
		},
		"members without a header": {
			sheet:  "team@x | ann@x | bob@x\n" + strings.Repeat("solo@x | cy@x\n", 200) + "big@x | a@x | b@x | c@x | d@x",
			advice: "columns=1,2-",
			want:   "big@x=a@x, b@x, c@x, d@x|solo@x=cy@x|team@x=ann@x, bob@x",
		},
		"a second recipient far down": {
			sheet:  "Alias | Target | Deputy\n" + strings.Repeat("solo@x | cy@x |\n", 200) + "team@x | ann@x | bob@x",
			advice: "columns=Alias,Target+Deputy",
			want:   "solo@x=cy@x|team@x=ann@x, bob@x",
		},
		"more members than the header has columns": {
			sheet: `Alias | Members
				team@x | ann@x | bob@x | cy@x`,
			advice: "columns=Alias,2-",
			want:   "team@x=ann@x, bob@x, cy@x",
		},
		"proxy addresses under an unknown name": {
			sheet: `Email | All
				ann@x | SMTP:Ann@x;smtp:a@x`,
			advice: "columns=Email+All",
			want:   "a@x=OK|ann@x=OK",
		},
		"logins": {
			sheet: `UserPrincipalName | PrimarySmtpAddress
				u17@x | ann@x`,
			advice: "columns=PrimarySmtpAddress",
			want:   "ann@x=OK",
		},
		"first names": {
			sheet: `First name | Work mail
				Ann | ann@x`,
			advice: "columns=Work mail",
			want:   "ann@x=OK",
		},
		"first names without a header": {
			sheet: `Ann | Archer | ann@x
				Bob | Baker | bob@x`,
			options: "value=OK",
			advice:  "columns=3",
			want:    "ann@x=OK|bob@x=OK",
		},
		"local aliases": {
			sheet: `Alias | Target
				Sales | ann@x`,
			want: "sales=ann@x",
		},
		"lists without prefixes": {
			sheet: `Aliases | Target
				a@x; b+tag@x | ann@x|bob@x
				c@x d@x | SMTP:cy@x+X500:/o=Org`,
			want: "a@x=ann@x, bob@x|b+tag@x=ann@x, bob@x|c@x=cy@x|d@x=cy@x",
		},
		"an action and its text": {
			sheet: `Sender | Action | Text
				a@x | REJECT | no, thanks
				b@x | OK |`,
			options: "columns=Sender,Action+Text",
			want:    "a@x=REJECT no, thanks|b@x=OK",
		},
		"a database dump": {
			sheet: `address | goto | domain | created | active
				a@x | b@y | x.example | 2020-01-05 10:00:00 | 1`,
			want: "a@x=b@y",
		},
		"an end date": {
			sheet: `Alias | Forward to | End date
				a@x | b@y | 2099-01-31
				c@x | d@y |`,
			want: "c@x=d@y|a@x=b@y until 2099-01-31 23:59:59",
		},
		"dates under unknown names": {
			sheet: `Adresse | Weiterleitung | Beginn | Schluss
				a@x | b@y | 01.01.2020 | 01.02.2099`,
			advice: "columns=Adresse,Weiterleitung,,Schluss",
			want:   "a@x=b@y until 2099-02-01 23:59:59",
		},
		"past dates": {
			sheet: `Alias | Target | Checked
				a@x | b@y | 5 Jan 2020`,
			advice: "columns=Alias,Target",
			want:   "a@x=b@y",
		},
		"a date in place of the note": {
			sheet:  "a@x | b@y | 1/31/2099",
			advice: "columns=1,2,,3",
			want:   "a@x=b@y until 2099-01-31 23:59:59",
		},
		"a date in place of the value": {
			sheet: `Email | Leaves
				a@x | 31-Jan-2099`,
			advice: "columns=Email,,,Leaves",
			want:   "a@x=OK until 2099-01-31 23:59:59",
		},
		"a date far down decides the order": {
			sheet: "Alias | Target | Expires\n" + strings.Repeat("a@x | b@y | 1/2/2099\n", 200) + "c@x | d@y | 1/31/2099 6:00:00 PM",
			want:  "a@x=b@y until 2099-01-02 23:59:59|c@x=d@y until 2099-01-31 18:00:00",
		},
		"no date decides the order": {
			sheet: `Alias | Target | Expires
				a@x | b@y | 01/02/2099 18:00`,
			advice: "dates=day-first",
			want:   "a@x=b@y until 2099-02-01 18:00:00",
		},
	} {
		for file := range waysToSave(t, c.sheet) {
			got, advice := followAdvice(t, file, options(t, c.options))
			if got != c.want || advice != c.advice {
				t.Errorf("%s, saved as %.60q:\n got %q with %q\nwant %q with %q", name, file, got, advice, c.want, c.advice)
				break
			}
		}
	}
}

// TestLoad_UnreadColumns ensures that the report names every column that is not read, also one that only a late row has.
func TestLoad_UnreadColumns(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ text, options, want string }{
		{"Alias,Target,Room,Floor,\na@x,b@y,7,,\n", "", `not read: column 3 ("Room"), column 4 ("Floor")`},
		{"Email,Aliases,End\na@x,b@x,2099-01-31\n", "columns=Email",
			`not read: column 2 ("Aliases") with addresses, column 3 ("End") with dates`},
		{strings.Repeat("a@x,b@y\n", 200) + "c@x,d@y,,late\n", "columns=1,2", "not read: column 4"},
	} {
		_, report, err := load(strings.NewReader(c.text), options(t, c.options))
		if err != nil || !slices.Contains(report.Summary(), c.want) {
			t.Errorf("%.60q: %q, %v; want %q", c.text, report.Summary(), err, c.want)
		}
	}
}
