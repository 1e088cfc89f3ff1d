package console

import (
	"strings"
	"time"
	_ "time/tzdata" // A container has no files for the zones.

	"postraft/dict"
	"postraft/ops/console/wording"
	"postraft/ops/tables"
)

// zoneCookie holds the time zone that a browser has last chosen. Without JavaScript, a page cannot learn it otherwise.
const zoneCookie = SessionCookie + "-zone"

const offeredZones = `
Africa/Cairo Africa/Casablanca Africa/Johannesburg Africa/Lagos Africa/Nairobi
America/Anchorage America/Argentina/Buenos_Aires America/Bogota America/Caracas America/Chicago America/Denver America/Halifax
America/Los_Angeles America/Mexico_City America/New_York America/Phoenix America/Santiago America/Sao_Paulo America/St_Johns
Asia/Bangkok Asia/Dhaka Asia/Dubai Asia/Jerusalem Asia/Kabul Asia/Karachi Asia/Kathmandu Asia/Kolkata Asia/Riyadh Asia/Seoul
Asia/Shanghai Asia/Singapore Asia/Tehran Asia/Tokyo Asia/Yangon Atlantic/Azores
Australia/Adelaide Australia/Brisbane Australia/Darwin Australia/Perth Australia/Sydney
Europe/Amsterdam Europe/Athens Europe/Berlin Europe/Helsinki Europe/Istanbul Europe/Kyiv Europe/Lisbon Europe/London Europe/Madrid
Europe/Moscow Europe/Paris Europe/Rome Europe/Stockholm Europe/Vienna Europe/Warsaw Europe/Zurich
Pacific/Auckland Pacific/Fiji Pacific/Honolulu Pacific/Noumea UTC`

// A zoneName is the IANA name of a time zone. The empty one stands for the relay's.
type zoneName string

func rememberedZone(r *request) zoneName {
	cookie, err := r.Cookie(zoneCookie)
	if err != nil {
		return ""
	}
	return zoneName(cookie.Value)
}

func (z zoneName) remember(r *request) {
	setCookie(r.Writer, zoneCookie, string(z), 365*dict.Day)
}

// location returns the relay's time zone if the name is empty or unknown.
func (z zoneName) location() *time.Location {
	location, err := time.LoadLocation(string(z))
	if z == "" || err != nil {
		return time.Local
	}
	return location
}

// Choices returns the names that a form offers.
func (zoneName) Choices() []string {
	return strings.Fields(offeredZones)
}

// details returns the note of a form, and an expiry that was typed for this zone.
func (z zoneName) details(r *request, expires string) (tables.Details, error) {
	if _, err := time.LoadLocation(string(z)); err != nil {
		return tables.Details{}, wording.QuotedError(string(z), "is not a time zone.")
	}
	return detailsOf(r, expires, z.location())
}

// A lastDay has the fields of a form for the end of a forward.
type lastDay struct {
	Until string
	Zone  zoneName
	Today string // the earliest value for Until
}

func readLastDay(r *request) lastDay {
	day := lastDay{Until: r.field("until"), Zone: zoneName(r.field("zone"))}
	if !r.isPost() && !r.Form.Has("zone") {
		day.Zone = rememberedZone(r)
	}
	day.Today = r.Session.Now().In(day.Zone.location()).Format(time.DateOnly)
	return day
}

// details returns the note of the form, with the end of the day as the expiry.
func (d lastDay) details(r *request) (tables.Details, error) {
	return d.Zone.details(r, d.Until)
}
