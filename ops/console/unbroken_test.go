package console

import "testing"

func TestUnbroken(t *testing.T) {
	for text, want := range map[string]string{
		"well-known ann@example.com":        "well-known ann@example.com",
		"to ann-marie@example.com":          `to <span class="address">ann-marie@example.com</span>`,
		"maximilian.mustermann@example.com": `<span class="address">maximilian.mustermann<wbr>@example.com</span>`,
		"<b>-@x <i>":                        `<span class="address">&lt;b&gt;-@x</span> &lt;i&gt;`,
	} {
		if got := unbroken(text); string(got) != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
