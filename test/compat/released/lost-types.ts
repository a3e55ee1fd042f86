/**
 * Compares the types that a release exported with the current ones. The result is a union of paths to
 * breaking changes, or `never`. Keys are also compared at every depth, because assignability does not detect
 * a removed optional key. An addition is breaking only if it would stop an application from compiling. That
 * means a new required option, or a new member of a union that the application receives.
 */
import type { Holdfast } from "../../../src/index.ts";
import type { BrokenType } from "./breaks.ts";

/** Asserts that `Paths` has nothing but listed breaks. Otherwise the compiler error names the others. */
export type Nothing<Paths extends BrokenType> = Paths;

/** Compares the value exports of a module. */
export type LostValues<Old, New, Name extends string> =
  IsWithin<Lost<Old, New, "given", "">, never> extends true
    ? // The only remaining case is type parameters, which can be compared only by assignability.
      { [K in keyof Old]: New[K & keyof New] extends Old[K] ? never : `${Name}.${K & string}` }[keyof Old]
    : Named<Lost<Old, New, "given", "">, Name>;

/** Compares an exported type, which an application may use for both inputs and outputs. */
export type LostType<Old, New, Name extends string> = Named<Lost<Old, New, "either", "">, Name>;

type Named<Paths, Name extends string> = Paths extends string ? `${Name}${Paths}` : never;

/**
 * The variance of a position: the library returns a value (`given`) or accepts it (`taken`). Parameters
 * reverse the direction.
 */
type Direction = "given" | "taken" | "either";
type Reversed = { readonly given: "taken"; readonly taken: "given"; readonly either: "either" };

type Lost<Old, New, W extends Direction, At extends string> = true extends IsSame<Old, New> | IsRepeated<At>
  ? never
  : // An application never constructs a client itself; it can only pass in one that the library created.
    [W, New] extends ["taken", Holdfast]
    ? never
    :
        | (Fits<Exclude<Old, object>, Exclude<New, object>, W> extends true ? never : At)
        | LostObject<Extract<Old, object>, Extract<New, object>, W, At>;

/** A wait chain is a recursive type. Comparing its first link covers all of them. */
type IsRepeated<At> = At extends `${string}.waitsFor.${string}.waitsFor` ? true : false;
type IsSame<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false;
type IsWithin<A, B> = [A] extends [B] ? true : false;
type Fits<Old, New, W extends Direction> = true extends
  | (W extends "taken" ? never : IsWithin<New, Old>)
  | (W extends "given" ? never : IsWithin<Old, New>)
  ? true
  : false;

type LostObject<Old, New, W extends Direction, At extends string> =
  // The old type had no object members, so existing applications are not prepared to receive an object.
  IsWithin<Old, never> extends true
    ? [W, IsWithin<New, never>] extends ["given", false]
      ? At
      : never
    : IsWithin<New, never> extends true
      ? At
      : [Old, New] extends [Promise<infer A>, Promise<infer B>]
        ? Lost<A, B, W, At>
        : [Old, New] extends [readonly (infer A)[], readonly (infer B)[]]
          ? Lost<A, B, W, `${At}[]`>
          : LostCalls<Calls<Old>, Calls<New>, W, At> | LostKeys<Old, New, W, At>;

type LostKeys<Old, New, W extends Direction, At extends string> =
  | {
      [K in Keys<Old>]: K extends Keys<New>
        ? Lost<Value<Old, K>, Value<New, K>, W, `${At}.${Name<K>}`>
        : `${At}.${Name<K>}`;
    }[Keys<Old>]
  // A new member of a union may require keys, as long as the old values still fit another member.
  | ([W, IsWithin<Old, New>] extends ["taken", false]
      ? `${At}.${Name<Exclude<RequiredKeys<New>, Keys<Old>>>} is now required`
      : never);

/** The keys of all members of a union. */
type Keys<T> = T extends unknown ? Exclude<keyof T, "prototype"> : never;
type Value<T, K> = T extends unknown ? (K extends keyof T ? T[K] : undefined) : never;
type RequiredKeys<T> = T extends unknown
  ? { [K in keyof T]-?: object extends Pick<T, K> ? never : K }[keyof T]
  : never;
type Name<K> = K extends string | number ? K : "[symbol]";

/** The parameters and return type of a constructor, or of a function with up to two overloads. */
type Calls<F> = F extends { (...a: infer A): infer R; (...b: infer B): infer S }
  ? [ByPosition<A>, R] | [ByPosition<B>, S]
  : F extends abstract new (
        ...a: infer A
      ) => infer R
    ? [ByPosition<A>, R]
    : never;
type ByPosition<A> = { [K in keyof A as K extends `${number}` ? `(${K})` : never]: A[K] };

/** An overload is lost if no new overload is compatible with it. */
type LostCalls<Old, New, W extends Direction, At extends string> = Old extends unknown
  ? IsWithin<New, never> extends true
    ? At
    : true extends (New extends unknown ? IsWithin<LostCall<Old, New, W, At>, never> : never)
      ? never
      : New extends unknown
        ? LostCall<Old, New, W, At>
        : never
  : never;
type LostCall<Old, New, W extends Direction, At extends string> = [Old, New] extends [
  [infer A, infer R],
  [infer B, infer S],
]
  ? LostKeys<A, B, Reversed[W], At> | Lost<R, S, W, `${At}()`>
  : never;
