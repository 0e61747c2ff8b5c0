package support

import (
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
)

// This file decides what may go into a report. Nobody can recognise a secret in free text. So free text
// stays only where regent alone has written it.

// Removed stands in the place of a text that the report leaves out.
const Removed = "(removed)"

// ownTexts are the fields of type string that never quote an app, a file or a person. Names, states and
// causes have types of their own, and always stay. A new field is removed until somebody lists it here.
var ownTexts = []string{
	"Document.Cluster", "Document.Waiting", "Quorum.Leader", "Quorum.Behind", "Node.Host", "Node.Version",
	"Event.Op", "Event.Clock", "Caller.Name", "Caller.From", "Order.Name", "Order.By", "App.StoppedBy", "Pause.HeldBack", "Failback.Setting",
}

// withoutFreeText returns a deep copy. It drops unexported fields, which hold what a newer version has
// written.
func withoutFreeText[T any](v T) (clean T) {
	copyClean(reflect.ValueOf(&clean).Elem(), reflect.ValueOf(&v).Elem(), false)
	return clean
}

func copyClean(to, from reflect.Value, own bool) {
	switch t := from.Type(); {
	case from.IsZero(), t.Kind() == reflect.Interface, t == reflect.TypeFor[*time.Location](): // a report is in UTC
	case t == reflect.TypeFor[string]() && !own:
		to.SetString(Removed)
	case t.Kind() == reflect.Pointer:
		to.Set(reflect.New(t.Elem()))
		copyClean(to.Elem(), from.Elem(), own)
	case t.Kind() == reflect.Slice:
		to.Set(reflect.MakeSlice(t, from.Len(), from.Len()))
		for i := range from.Len() {
			copyClean(to.Index(i), from.Index(i), own)
		}
	case t.Kind() == reflect.Map:
		to.Set(reflect.MakeMap(t))
		for key, value := range from.Seq2() {
			clean := reflect.New(t.Elem()).Elem()
			copyClean(clean, value, own)
			to.SetMapIndex(key, clean)
		}
	case t.Kind() == reflect.Struct && t != reflect.TypeFor[time.Time]():
		for i := range t.NumField() {
			if f := t.Field(i); f.IsExported() {
				copyClean(to.Field(i), from.Field(i), slices.Contains(ownTexts, t.Name()+"."+f.Name))
			}
		}
	default:
		to.Set(from)
	}
}

// Status returns a copy of the status without the errors and the output of apps.
func Status(d *status.Document) *status.Document {
	clean := withoutFreeText(d)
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
}

// verb matches the first word of a command. The rest may be its arguments.
var verb = regexp.MustCompile(`^[a-z]+\b`)

// Events returns a copy of the events without the errors and the output of apps.
func Events(events []audit.Event) []audit.Event {
	clean := withoutFreeText(events)
	for i, e := range events {
		switch word := verb.FindString(e.Detail); {
		case slices.Contains(ownDetails, e.Type), e.Type == audit.Fenced && e.App == "", e.Type == audit.Command && word == e.Detail:
			clean[i].Detail = e.Detail
		case e.Type == audit.AppStarting && slices.Contains([]string{"normal", "failover", "takeover"}, e.Detail):
			clean[i].Detail = e.Detail
		case e.Type == audit.Command:
			clean[i].Detail = word + " " + Removed
		}
	}
	return clean
}

// Config returns a configuration as YAML, without the values that may be secrets. It changes c.
func Config(c *config.Config) string {
	for i := range c.Apps {
		a := &c.Apps[i]
		for _, command := range []*[]string{&a.Command, &a.Cleanup.Command, &a.Checks.Ready.Exec, &a.Checks.Health.Exec} {
			*command = withoutArguments(*command)
		}
		for name := range a.Env {
			a.Env[name] = Removed
		}
		if a.Args != "" {
			a.Args = `"` + Removed + `"`
		}
		a.StartPhases = withoutPhaseArguments(a.StartPhases)
		a.Checks.Ready.HTTP, a.Checks.Health.HTTP = onlyHost(a.Checks.Ready.HTTP), onlyHost(a.Checks.Health.HTTP)
	}
	for _, settings := range c.Env {
		for name := range settings {
			settings[name] = `"` + Removed + `"`
		}
	}
	for n, foreign := range c.Cookies {
		foreign.Server = onlyHost(foreign.Server)
		c.Cookies[n] = foreign
	}
	return c.YAML()
}

// Specs returns the cluster's specification without the values that may be secrets.
func Specs(specs []policy.Spec) []policy.Spec {
	specs = slices.Clone(specs)
	for i := range specs {
		specs[i].StartPhases = withoutPhaseArguments(specs[i].StartPhases)
	}
	return specs
}

func withoutPhaseArguments(phases []policy.Phase) []policy.Phase {
	phases = slices.Clone(phases)
	for i := range phases {
		if phases[i].Args != "" {
			phases[i].Args = `"` + Removed + `"`
		}
	}
	return phases
}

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
var loginInURL = regexp.MustCompile(`://[^\s"]*@`)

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
