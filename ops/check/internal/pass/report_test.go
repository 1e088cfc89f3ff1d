package pass_test

import (
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/check/internal/checktest"
)

// edited returns the tables with another item for one key.
func edited(tables checktest.Version, table, key string, edit func(dict.Item) dict.Item) checktest.Version {
	editor := tables[table].EditItems()
	editor.Set([]byte(key), edit(editor.Item([]byte(key))))
	tables[table] = editor.Table()
	return tables
}

func TestReview_CoveredValuesAndNotes(t *testing.T) {
	t.Parallel()
	opened, tables := checktest.Hosting().Open(t)
	tables = edited(tables, "aliases", "crew@mail.example", func(item dict.Item) dict.Item {
		return item.PutTemporary([]byte("ben@mail.example"), time.Now().Add(time.Hour))
	})
	change := checktest.ChangeOf(t, tables, "mailboxes amy@mail.example")
	if got := checktest.Summarize(check.Review(t.Context(), opened, change)); got != "unknown-recipient crew@mail.example" {
		t.Errorf("the deletion of a member of a covered value: %s", got)
	}
	if got := checktest.Summarize(check.Audit(t.Context(), opened, change.After, nil)); got != "unknown-recipient crew@mail.example" {
		t.Errorf("the audit afterwards: %s", got)
	}

	tables = edited(tables, "aliases", "crew@mail.example", func(item dict.Item) dict.Item {
		return item.WithNote("Amy returns in May. nocheck: unknown-recipient")
	})
	if got := checktest.Summarize(check.Review(t.Context(), opened, checktest.ChangeOf(t, tables, "mailboxes amy@mail.example"))); got != "" {
		t.Errorf("with a note that accepts it: %s", got)
	}
}

func TestReview_SaysWhatIsUnchecked(t *testing.T) {
	t.Parallel()
	s := checktest.Hosting()
	s.Params["virtual_mailbox_maps"] = checktest.UnreadableTable
	problems := s.Review(t, "aliases new@mail.example nobody@mail.example").Problems
	if len(problems) != 1 || problems[0].Kind != api.Unchecked || !strings.Contains(problems[0].Message, checktest.UnreadableTable) {
		t.Errorf("got %v", problems)
	}
}
