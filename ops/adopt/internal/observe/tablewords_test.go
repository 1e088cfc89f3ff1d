package observe_test

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
)

// TestExpand_AsPostconf ensures that what is expanded at all is expanded as postconf -x does.
func TestExpand_AsPostconf(t *testing.T) {
	lines := []string{
		"my_dir = /etc/$my_leaf", "my_leaf = x", "my_none =",
		"virtual_alias_maps = hash:$my_dir/a$my_none $$x",
		"canonical_maps = ${my_dir}${my_leaf}$(my_dir),$virtual_alias_maps", "relocated_maps = ${my_leaf?{a}:{b}}",
		"transport_maps = hash:$default_database_type/${my_leaf}y",
	}
	s, err := observe.Read(t.Context(), adopttest.NewPostfix(t, lines...).Run)
	if err != nil {
		t.Fatal(err)
	}
	expanded := 0
	for _, p := range s.Parameters {
		name := p.String()
		if p.Raw == p.Default || name == "process_id" { // that of postconf itself
			continue
		}
		got, ok := s.Expand(p.Raw)
		if ok {
			expanded++
		}
		if ok && got != p.Expanded {
			t.Errorf("%s = %s: %q, postconf says %q", name, p.Raw, got, p.Expanded)
		}
	}
	if expanded < 6 {
		t.Errorf("%d values were expanded", expanded)
	}
}
