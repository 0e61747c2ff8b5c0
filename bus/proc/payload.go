package proc

import (
	"context"
	"encoding/json"
	"fmt"
)

// Codec encodes and decodes values.
type Codec interface {
	// Name identifies the codec for the receiver. It has 1 to 32 bytes.
	Name() string
	Encode(v any) ([]byte, error)
	Decode(data []byte, v any) error
}

// Payload is an encoded value. The receiver decodes it. If you send a Payload, it is not encoded
// again.
type Payload struct {
	Codec string
	Data  []byte

	codecs map[string]Codec // the codecs of the receiving node
}

// Raw is sent without encoding. It can be decoded into *Raw or *[]byte.
type Raw []byte

// Names of the built-in codecs.
const (
	CodecJSON = "json"
	codecRaw  = "raw"
)

// Decode decodes the payload into v, which must be a pointer. Errors wrap ErrPayload.
func (p Payload) Decode(v any) (err error) {
	switch {
	case p.Codec == CodecJSON:
		err = json.Unmarshal(p.Data, v)
	case p.Codec == codecRaw:
		err = decodeRaw(p.Data, v)
	case p.codecs[p.Codec] != nil:
		err = p.codecs[p.Codec].Decode(p.Data, v)
	default:
		return fmt.Errorf("%w: this node has no codec %q", ErrPayload, p.Codec)
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrPayload, p.Codec, err)
	}
	return nil
}

func decodeRaw(data []byte, v any) error {
	switch v := v.(type) {
	case *Raw:
		*v = data
	case *[]byte:
		*v = data
	case *any:
		*v = Raw(data)
	default:
		return fmt.Errorf("can't decode bytes into %T", v)
	}
	return nil
}

// As decodes a payload into a new value of type T. If T is Payload, As returns p as it is. So
// Call[Payload] and Apply[Payload] don't decode their answers.
func As[T any](p Payload) (T, error) {
	if same, ok := any(&p).(*T); ok {
		return *same, nil
	}
	var v T
	err := p.Decode(&v)
	return v, err
}

// encode turns a value into a Payload. It fails if the process has ended, because such a process may
// send nothing. The caller need not hold System.mu.
func (p *Self) encode(v any) (Payload, error) {
	if p.ctx.Err() != nil {
		return Payload{}, context.Cause(p.ctx)
	}
	switch v := v.(type) {
	case Payload:
		return v, checkCodecName(v.Codec)
	case Raw:
		return Payload{Codec: codecRaw, Data: v}, nil
	}
	name, encode := CodecJSON, json.Marshal
	if c := p.s.opts.Codec; c != nil {
		name, encode = c.Name(), c.Encode
	}
	data, err := encode(v)
	if err != nil {
		return Payload{}, fmt.Errorf("%w: %s: %w", ErrPayload, name, err)
	}
	return Payload{Codec: name, Data: data}, nil
}

const codecNameMax = 32 // bytes

func checkCodecName(name string) error {
	if name == "" || len(name) > codecNameMax {
		return fmt.Errorf("%w: the name of a codec must have 1 to %d bytes", ErrPayload, codecNameMax)
	}
	return nil
}
