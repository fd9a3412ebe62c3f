package client

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"unsafe"
)

// Codec turns values of a Cache into bytes and back. key is the value's key on
// the server, for codecs that bind the bytes to it; others pass it on or ignore
// it. A Codec is used by many goroutines at once.
type Codec[T any] interface {
	// Append adds v's bytes to b.
	Append(b []byte, key string, v T) ([]byte, error)
	// Decode reads b into v, which is T's zero value. It must not keep b, nor
	// trust it.
	Decode(key string, b []byte, v *T) error
}

// JSON encodes with encoding/json.
func JSON[T any]() Codec[T] { return jsonCodec[T]{} }

type jsonCodec[T any] struct{}

func (jsonCodec[T]) Append(b []byte, _ string, v T) ([]byte, error) {
	text, err := json.Marshal(v)
	if err != nil {
		return b, err
	}
	return append(b, text...), nil
}

func (jsonCodec[T]) Decode(_ string, b []byte, v *T) error { return json.Unmarshal(b, v) }

// Gob encodes with encoding/gob. Each value carries its type's description, so
// that small values are better off with JSON or Proto.
func Gob[T any]() Codec[T] { return gobCodec[T]{} }

type gobCodec[T any] struct{}

func (gobCodec[T]) Append(b []byte, _ string, v T) ([]byte, error) {
	buf := bytes.NewBuffer(b)
	err := gob.NewEncoder(buf).Encode(&v)
	return buf.Bytes(), err
}

func (gobCodec[T]) Decode(_ string, b []byte, v *T) error {
	return gob.NewDecoder(bytes.NewReader(b)).Decode(v)
}

// Raw stores bytes as they are.
func Raw() Codec[[]byte] { return rawCodec{} }

type rawCodec struct{}

func (rawCodec) Append(b []byte, _ string, v []byte) ([]byte, error) { return append(b, v...), nil }

func (rawCodec) Decode(_ string, b []byte, v *[]byte) error {
	*v = bytes.Clone(b)
	return nil
}

// Text stores strings as they are.
func Text() Codec[string] { return textCodec{} }

type textCodec struct{}

func (textCodec) Append(b []byte, _ string, v string) ([]byte, error) { return append(b, v...), nil }

func (textCodec) Decode(_ string, b []byte, v *string) error {
	*v = string(b)
	return nil
}

// adopt is Decode without the copy, for bytes that nobody will change.
func (textCodec) adopt(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// ProtoMarshaler is the half of protobuf's that encodes; proto.MarshalOptions is one.
type ProtoMarshaler[M any] interface {
	MarshalAppend(b []byte, m M) ([]byte, error)
}

// ProtoUnmarshaler is the half that decodes; proto.UnmarshalOptions is one.
type ProtoUnmarshaler[M any] interface {
	Unmarshal(b []byte, m M) error
}

// Proto encodes protocol buffers, with the runtime of the caller's choice:
//
//	client.Proto(func() *pb.User { return new(pb.User) }, proto.MarshalOptions{}, proto.UnmarshalOptions{})
//
// T must implement M, protobuf's message interface; Proto panics if it does not.
func Proto[T, M any](make func() T, marshal ProtoMarshaler[M], unmarshal ProtoUnmarshaler[M]) Codec[T] {
	if _, ok := any(make()).(M); !ok {
		panic(fmt.Sprintf("client: the Proto codec cannot encode type %T; use a pointer to a generated protobuf message", make()))
	}
	return protoCodec[T, M]{make, marshal, unmarshal}
}

type protoCodec[T, M any] struct {
	make      func() T
	marshal   ProtoMarshaler[M]
	unmarshal ProtoUnmarshaler[M]
}

func (c protoCodec[T, M]) Append(b []byte, _ string, v T) ([]byte, error) {
	return c.marshal.MarshalAppend(b, any(v).(M))
}

func (c protoCodec[T, M]) Decode(_ string, b []byte, v *T) error {
	*v = c.make()
	return c.unmarshal.Unmarshal(b, any(*v).(M))
}
