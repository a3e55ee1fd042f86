/** Types for the subset of sql.js (SQLite) that the fencing SQL test uses. */
declare module "sql.js" {
  interface Database {
    run(sql: string, parameters?: Readonly<Record<string, string | number>>): unknown;
    getRowsModified(): number;
  }
  export default function initSqlJs(): Promise<{ readonly Database: new () => Database }>;
}
