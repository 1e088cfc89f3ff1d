package console

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// An importPreview is what a dry run of an import has found.
type importPreview struct {
	review
	Result  *tables.ImportResult // nil if there is no preview
	Summary []string             // how a CSV file was read

	// Newer has the entries that somebody has changed since the table was downloaded, and that the import would revert. They are in
	// none of the other lists.
	Newer      difference
	Downloaded bool // Newer is based on a download; otherwise on the changes of the last days

	Removed difference
	Changed difference
	Added   difference

	hasDoubtfulEntries bool // some lines or entries look wrong

	needsForce bool     // the import exceeds a safety limit, and there is a warning about that
	keptKeys   [][]byte // the keys of Newer, if the person has chosen to keep them
}

func (p *importPage) preview(r *request) (*review, error) {
	p.importPreview = importPreview{}
	p.Previewed = p.inputDigest()
	result, text, err := p.submit(r, tables.ImportOptions{}, "")
	if err != nil {
		return nil, err
	}
	newerKeys := p.addChanges(r, result)
	if p.KeepsNewer && len(newerKeys) > 0 {
		p.keptKeys = newerKeys
		result, _, err = p.submit(r, tables.ImportOptions{Keep: newerKeys}, "")
		if err != nil {
			return nil, err
		}
	}
	p.Result = &result.Import
	p.Seen = result.PreviewDigest()
	for _, line := range text.Summary {
		p.Summary = append(p.Summary, wording.Sentence(line))
	}

	p.hasDoubtfulEntries = len(text.Problems)+len(result.Validation.Flaws) > 0
	p.warnOfText(text)
	p.warnOfOverwriting(r, len(newerKeys))
	if isSafetyLimit(result.Refusal) {
		p.needsForce = true
		p.Warnings = append(p.Warnings, &warning{
			Field:   "force",
			Title:   "This import exceeds a safety limit",
			Items:   []string{wording.Error(result.Refusal, true)},
			Confirm: "This is intended: import anyway",
		})
		result.Refusal = nil
	}
	return &p.review, p.assess(r, result, people.Plan{})
}

// isSafetyLimit reports whether forcing an import overcomes its refusal, which may be nil.
func isSafetyLimit(refusal error) bool {
	return errors.Is(refusal, opresult.ErrRemovalLimit) || errors.Is(refusal, opresult.ErrEmptyEntries) ||
		errors.Is(refusal, opresult.ErrNothing)
}

// addChanges sorts the changes of a dry run into the lists of the preview, and returns the keys of Newer.
func (p *importPage) addChanges(r *request, result service.Result) (newerKeys [][]byte) {
	revertsNewer := p.newerTest(r)
	for _, change := range result.Preview {
		list := &p.Changed
		switch {
		case revertsNewer(change):
			list = &p.Newer
			newerKeys = append(newerKeys, bytes.Clone(change.Key))
		case change.New == nil:
			list = &p.Removed
		case change.Old == nil:
			list = &p.Added
		}
		list.add(r, r.Table, changeOfEntry(r, r.Table, change), previewSize)
	}
	return newerKeys
}

// warnOfText adds the warnings about lines that may not be read as they were meant.
func (p *importPage) warnOfText(text service.Text) {
	doubtful := &warning{Field: "doubtful", Title: "These lines may be misread", Confirm: "These lines are correct"}
	for _, problem := range text.Problems {
		doubtful.add(problem.String())
	}
	p.warnIfAny(doubtful)

	if p.Format != tablefile.Text || p.Rules {
		return
	}
	joined := &warning{
		Field:   "joined",
		Title:   "These lines start with a blank, so they are joined to the entry above",
		Confirm: "They continue the entry above",
	}
	for _, line := range joinedLines(p.Text) {
		joined.add(fmt.Sprintf("Line %d: %s", line.number, shorten(line.text)))
	}
	p.warnIfAny(joined)
}

// warnOfOverwriting adds the warning about other people's changes that the import would revert.
func (p *importPage) warnOfOverwriting(r *request, newer int) {
	if newer > 0 && !p.KeepsNewer {
		p.Warnings = append(p.Warnings, &warning{
			Field:   "newer",
			Title:   "This would revert recent changes that your text does not include",
			Confirm: "Revert those recent changes too",
		})
	}
	if !p.Rules || p.Result.Modified() == 0 {
		return
	}
	table, err := r.Session.Table(r.Table)
	if err == nil && table.PermanentDigest() != p.Shown {
		p.Warnings = append(p.Warnings, &warning{
			Field:   "overwrite",
			Title:   "Somebody has changed the rules since you opened them",
			Items:   []string{"Your version would undo that change, as shown below."},
			Confirm: "Replace them with my version",
		})
	}
}

// newerTest returns a function that reports whether a change of the import reverts a newer one.
func (p *importPage) newerTest(r *request) func(fsm.Change) bool {
	if p.Rules {
		return func(fsm.Change) bool { return false }
	}
	if downloadedItem, ok := r.desk().ItemsAt(r.Table, downloadIndex(r)); ok {
		p.Downloaded = true
		return func(change fsm.Change) bool {
			downloaded := downloadedItem(change.Key)
			if change.OldItem().IsTemporary() || change.NewItem().IsTemporary() {
				return p.reverts(downloaded.WithPermanent(nil), change)
			}
			return p.reverts(downloaded.WithoutTemporary(), change)
		}
	}

	// The file may come from another browser or from a colleague. An error only costs this warning.
	recent, _ := r.Session.Changes(tables.Filter{Table: r.Table, Since: downloadLifetime, NoCaches: true})
	byOthers := map[string]bool{}
	for _, record := range recent {
		if (record.Way == fsm.WayCommand || record.Way == fsm.WayUndo) && record.Token != r.token().Name && !record.Whole {
			byOthers[string(record.Key)] = true
		}
	}
	return func(change fsm.Change) bool { return change.New == nil && byOthers[string(change.Key)] }
}

// reverts reports whether the change of one layer reverts what has happened to that layer since it was downloaded.
func (p *importPage) reverts(downloaded dict.Item, change fsm.Change) bool {
	aspectsOf := func(item dict.Item) []string {
		return []string{string(fsm.IfValue(item.Current().Value)), item.Current().Note, fmt.Sprint(item.Expires.Unix())}
	}
	current := aspectsOf(change.OldItem())
	imported := aspectsOf(change.NewItem())
	for i, old := range aspectsOf(downloaded) {
		// A merge that differs from the download has edited the entry on purpose.
		if old != current[i] && imported[i] != current[i] && (p.Replace || imported[i] == old) {
			return true
		}
	}
	return false
}

// A download sets a cookie with its raft index. The file itself cannot carry that, because a spreadsheet would not preserve it.

// downloadLifetime is how long a download is remembered.
const downloadLifetime = 7 * dict.Day

func downloadCookie(table string) string {
	return SessionCookie + "-download-" + table
}

// downloadIndex returns the raft index of the earliest download of the table since its last import, or 0.
func downloadIndex(r *request) uint64 {
	cookie, err := r.Cookie(downloadCookie(r.Table))
	if errors.Is(err, http.ErrNoCookie) {
		return 0
	}
	index, _ := strconv.ParseUint(cookie.Value, 10, 64) // An invalid cookie is as good as none.
	return index
}

// rememberDownload keeps the index of an earlier download, because the person may be editing that file.
func rememberDownload(r *request, index uint64) {
	if _, isRemembered := r.desk().ItemsAt(r.Table, downloadIndex(r)); !isRemembered {
		setCookie(r.Writer, downloadCookie(r.Table), strconv.FormatUint(index, 10), downloadLifetime)
	}
}

func forgetDownload(r *request) {
	if downloadIndex(r) != 0 {
		setCookie(r.Writer, downloadCookie(r.Table), "", -time.Second)
	}
}
