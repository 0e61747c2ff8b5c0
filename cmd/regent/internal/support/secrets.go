package support

import (
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// This file decides what may go into a report. Nobody can recognise a secret in free text. So free text
// stays only where regent alone has written it.

// Removed stands in the place of a text that the report leaves out.
const Removed = "(removed)"

// ownTexts are the fields of type string that never quote an app, a file or a person. Names, states and
// causes have types of their own, and always stay. A new field is removed until somebody lists it here.
var ownTexts = []string{
	"Document.Cluster", "Document.Waiting", "Quorum.Leader", "Quorum.Behind", "Fault.Server", "Document.EndingLogins", "Node.Host", "Node.Version",
	"Event.Op", "Event.Clock", "Caller.Name", "Caller.From", "Order.Name", "Order.By", "App.StoppedBy", "Pause.HeldBack", "Failback.Setting",
	"Schedule.Cron", "Schedule.Zone",
}

// ownRemarks are the remarks whose texts have only names, paths and dates.
var ownRemarks = []trouble.Kind{trouble.Mount, trouble.Adopting, trouble.LoginExpires, trouble.CertificateExpires, trouble.ServerCertificate, trouble.OpenServer}

// publicSettings are the texts of a configuration that are names, addresses, paths or words of regent. A report
// leaves out the text of every other key, whatever its type. Numbers and the names in mappings stay.
var publicSettings = []string{
	"Config.Rules", "Config.Hosts", "Config.Watchdog", "Config.Servers", "Config.Arbiter", "Sync.Mandatory", "Sync.Optional",
	"Address.Client", "Address.Cluster", "NATS.Creds", "NATS.NKey", "NATS.CA", "NATS.Cert", "NATS.Key", "NATS.Domain", "NATS.InboxPrefix", "Foreign.File", "Foreign.Cluster",
	"Spec.App", "Spec.Groups", "Spec.Takeover", "Spec.OnCrashLoop", "Spec.Rules", "Spec.Together", "Phase.Name", "Phase.Of", "Failback.Window",
	"App.Name", "App.Unit", "App.Compose", "App.VolumeDir", "App.Data", "App.Disposable", "App.Dir", "App.User", "App.Group", "App.Type", "App.Included", "App.With", "App.Beside", "App.After", "App.Takeover", "App.OnCrashLoop",
	"FloatingIP.Interface", "Mount.Device", "Mount.Path", "Mount.Type", "Check.TCP", "Check.CAFile", "Stop.Signal", "Schedule.Cron", "Schedule.Zone",
}

// A filter returns what a report shows of a text. The field has the form "Type.Field".
type filter func(field string, text reflect.Value) string

func ownText(field string, text reflect.Value) string {
	if text.Type() == reflect.TypeFor[string]() && !slices.Contains(ownTexts, field) {
		return Removed
	}
	return text.String()
}

func publicSetting(field string, text reflect.Value) string {
	switch {
	case slices.Contains(publicSettings, field):
		return text.String()
	case field == "Check.HTTP", field == "Foreign.Server", field == "NATS.Server":
		return onlyHost(text.String())
	case field == "App.Args", field == "Phase.Args", field == "Config.Env": // these hold JSON
		return `"` + Removed + `"`
	}
	return Removed
}

// commands are the fields of which a report shows the program.
var commands = []string{"App.Command", "Cleanup.Command", "Announce.Command", "Check.Exec"}

// filtered returns a deep copy. It drops unexported fields, which hold what a newer version has written.
func filtered[T any](v T, f filter) (clean T) {
	f.copy(reflect.ValueOf(&clean).Elem(), reflect.ValueOf(&v).Elem(), "")
	return clean
}

func (f filter) copy(to, from reflect.Value, field string) {
	switch t := from.Type(); {
	case from.IsZero(), t.Kind() == reflect.Interface, t == reflect.TypeFor[*time.Location](): // a report is in UTC
	case t == reflect.TypeFor[policy.Extra](): // fields of a newer version
	case t.Kind() == reflect.String:
		to.SetString(f(field, from))
	case t == reflect.TypeFor[[]string]() && slices.Contains(commands, field):
		to.Set(reflect.ValueOf(withoutArguments(from.Interface().([]string))))
	case t.Kind() == reflect.Pointer:
		to.Set(reflect.New(t.Elem()))
		f.copy(to.Elem(), from.Elem(), field)
	case t.Kind() == reflect.Slice:
		to.Set(reflect.MakeSlice(t, from.Len(), from.Len()))
		for i := range from.Len() {
			f.copy(to.Index(i), from.Index(i), field)
		}
	case t.Kind() == reflect.Map:
		to.Set(reflect.MakeMap(t))
		for key, value := range from.Seq2() {
			clean := reflect.New(t.Elem()).Elem()
			f.copy(clean, value, field)
			to.SetMapIndex(key, clean)
		}
	case t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]() && t != reflect.TypeFor[netip.Prefix]():
		if t == reflect.TypeFor[config.App]() { // its unexported fields are times, such as that of the key freeze
			to.Set(from)
		}
		for i := range t.NumField() {
			if inner := t.Field(i); inner.IsExported() {
				to.Field(i).SetZero()
				f.copy(to.Field(i), from.Field(i), t.Name()+"."+inner.Name)
			}
		}
	default:
		to.Set(from)
	}
}

// Status returns a copy of the status without the errors and the output of apps.
func Status(d *status.Document) *status.Document {
	clean := filtered(d, ownText)
	for i, n := range d.Nodes {
		for j, r := range n.Remarks {
			if slices.Contains(ownRemarks, r.Kind) { // other kinds may quote an error
				clean.Nodes[i].Remarks[j].Text = r.Text
			}
		}
	}
	for _, a := range clean.Apps {
		if a.LastExit != nil {
			a.LastExit.Reason = a.LastExit.PublicReason()
		}
	}
	return clean
}

// ownDetails are the events whose detail never quotes an app or a person.
var ownDetails = []audit.EventType{
	audit.NodeSyncing, audit.NodeUp, audit.NodeSuspect, audit.NodeDown, audit.Claimed, audit.Certified, audit.DoubleOwner, audit.Permit, audit.StoreStalled,
	audit.LeaseLapsed, audit.AppFrozen, audit.AppThawed,
}

// verb matches the first word of a command. The rest may be its arguments.
var verb = lazy.Compile(`^[a-z]+\b`)

// Events returns a copy of the events without the errors and the output of apps.
func Events(events []audit.Event) []audit.Event {
	clean := filtered(events, ownText)
	for i, e := range events {
		switch word := verb.FindString(e.Detail); {
		case slices.Contains(ownDetails, e.Type), e.Type == audit.Fenced && e.App == "", e.Type == audit.LeaseLapsed, e.Type == audit.Command && word == e.Detail:
			clean[i].Detail = e.Detail
		case e.Type == audit.AppStarting && slices.Contains([]string{"normal", "failover", "takeover"}, e.Detail):
			clean[i].Detail = e.Detail
		case e.Type == audit.Command:
			clean[i].Detail = word + " " + Removed
		}
	}
	return clean
}

// Config returns a configuration as YAML, with only the values that are known to be public.
func Config(c *config.Config) string { return filtered(c, publicSetting).YAML() }

// Specs returns the cluster's specification with only the values that are known to be public.
func Specs(specs []policy.Spec) []policy.Spec { return filtered(specs, publicSetting) }

func withoutArguments(command []string) (clean []string) {
	if len(command) > 0 {
		clean = append(clean, checkup.ProgramName(command))
	}
	if len(command) > 1 {
		clean = append(clean, Removed)
	}
	return clean
}

// onlyHost keeps the scheme and the host of a URL. A token may also be in the path or in the query.
func onlyHost(text string) string {
	if text == "" {
		return ""
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || strings.Contains(text, "@") && u.User == nil || strings.Count(text, "@") > 1 {
		return Removed
	}
	return u.Scheme + "://" + u.Host
}

// Positions keeps only where the problems of a configuration are. Their messages quote the file.
func Positions(problems []config.Diagnostic) (clean config.Diagnostics) {
	for _, d := range problems {
		clean = append(clean, config.Diagnostic{Position: d.Position, Message: "a problem (see: regent config check FILE)"})
	}
	return clean
}

// loginInURL matches a user, a password or a token in a URL. Errors of connections have such URLs.
var loginInURL = lazy.Compile(`://[^\s"]*@`)

// LoginsIn returns the passwords and tokens in a list of server URLs, which need no scheme.
func LoginsIn(urls string) (secrets []string) {
	for u := range strings.SplitSeq(urls, ",") {
		if _, rest, ok := strings.Cut(u, "://"); ok {
			u = rest
		}
		if at := strings.LastIndexByte(u, '@'); at > 0 {
			secrets = append(secrets, u[:at+1])
		}
	}
	return secrets
}
