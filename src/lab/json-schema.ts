/** The building blocks of the lab's schemas, in the forms that its OpenAPI document uses. */
import * as Type from 'typebox';

type DeepReadonly<Value> = { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> };

/** The type of the values that a schema describes. */
export type Infer<Schema extends Type.TSchema> = DeepReadonly<Type.Static<Schema>>;

export const TEXT = Type.String();
export const INTEGER = Type.Integer();
export const NUMBER = Type.Number();
export const FRACTION = Type.Number({ minimum: 0, maximum: 1 });
export const BOOLEAN = Type.Boolean();

/** Returns the schema of an object with these properties. It allows others, so that a response can get new ones. */
export function object<Properties extends Type.TProperties>(properties: Properties): Type.TObject<Properties> {
  return Type.Object(properties);
}

/** Marks a property as optional. It may also be undefined, which `JSON.stringify` omits. */
export function optional<Schema extends Type.TSchema>(schema: Schema) {
  return Type.Optional(Type.Unsafe<Type.Static<Schema> | undefined>(schema));
}

/** Adds null to the schema's `type`. Code generators handle that better than a union. */
export function orNull<Schema extends Type.TSchema & { readonly type: string }>(schema: Schema) {
  return Type.Unsafe<Type.Static<Schema> | null>({ ...schema, type: [schema.type, 'null'] });
}

/** Returns the schema of an enumeration. Unlike `Type.Enum`, it may include null. */
export function oneOf<const Value extends string | null>(...values: readonly Value[]) {
  return Type.Unsafe<Value>({ enum: values });
}

/** Returns the properties for a byte string, of which one is present: `name` for UTF-8 text, `name64` for base64. */
export function bytesField<Name extends string>(name: Name) {
  const text = Type.Optional(TEXT);
  return { [name]: text, [`${name}64`]: text } as Record<Name | `${Name}64`, typeof text>;
}
