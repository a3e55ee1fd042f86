/** The subset of JSON Schema that the API uses, and the mapping from a schema to a TypeScript type. Pure. */
export interface Schema {
    readonly type?: "object" | "array" | "string" | "integer" | "boolean";
    readonly description?: string;
    readonly properties?: Readonly<Record<string, Schema>>;
    readonly additionalProperties?: false | Schema;
    readonly required?: readonly string[];
    readonly items?: Schema;
    readonly minItems?: number;
    readonly maxItems?: number;
    readonly minimum?: number;
    readonly maximum?: number;
    readonly minLength?: number;
    readonly maxLength?: number;
    readonly minProperties?: number;
    readonly pattern?: string;
    /** Used only in the OpenAPI document. */
    readonly format?: "int64";
    readonly enum?: readonly string[];
    /** Reference to a named schema. Used only in the OpenAPI document. */
    readonly $ref?: string;
    readonly oneOf?: readonly Schema[];
    readonly allOf?: readonly Schema[];
}
/** Returns true for the pattern of a numeric query parameter. */
export declare function isNumberPattern(pattern: string | undefined): boolean;
export type SchemaFields = Readonly<Record<string, Schema>>;
/** The type of the values that a schema accepts. `Named` holds the schemas that a `$ref` can refer to. */
export type Value<S, Named = unknown> = S extends {
    readonly $ref: `#/components/schemas/${infer Name}`;
} ? Value<Named[Name & keyof Named], Named> : S extends {
    readonly oneOf: readonly (infer Each)[];
} ? Value<Each, Named> : S extends {
    readonly enum: readonly (infer Each)[];
} ? Each : S extends {
    readonly type: "array";
    readonly items: infer Item;
} ? readonly Value<Item, Named>[] : S extends {
    readonly type: "object";
} ? ObjectValue<S, Named> : S extends {
    readonly type: infer Type;
} ? Primitives[Type & keyof Primitives] : unknown;
interface Primitives {
    readonly string: string;
    readonly integer: number;
    readonly boolean: boolean;
}
type ObjectValue<S, Named> = S extends {
    readonly properties: infer Properties;
} ? Flat<{
    readonly [Key in keyof Properties as Key extends RequiredIn<S> ? Key : never]: Value<Properties[Key], Named>;
} & {
    readonly [Key in keyof Properties as Key extends RequiredIn<S> ? never : Key]?: Value<Properties[Key], Named>;
}> : S extends {
    readonly additionalProperties: infer Each;
} ? Readonly<Record<string, Value<Each, Named>>> : Readonly<Record<string, unknown>>;
type RequiredIn<S> = S extends {
    readonly required: readonly (infer Key)[];
} ? Key : never;
type Flat<T> = {
    readonly [Key in keyof T]: T[Key];
};
export {};
