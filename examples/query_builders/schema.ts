/** The Drizzle schema from which drizzle-kit 0.31.11 generated the migrations in `drizzle/`. */
import { relations, sql } from "drizzle-orm";
import { blob, check, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import type { AnySQLiteColumn } from "drizzle-orm/sqlite-core";

export const users = sqliteTable("users", {
  id: integer().primaryKey({ autoIncrement: true }),
  name: text().notNull().unique(),
  invitedBy: integer().references((): AnySQLiteColumn => users.id, { onDelete: "set null" }),
  avatar: blob({ mode: "buffer" }),
}, (table) => [check("has_name", sql`${table.name} <> ''`)]);

export const posts = sqliteTable("posts", {
  id: integer().primaryKey({ autoIncrement: true }),
  author: integer().references(() => users.id, { onDelete: "cascade" }),
  title: text().notNull(),
});

export const comments = sqliteTable("comments", {
  id: integer().primaryKey(),
  post: integer().references(() => posts.id, { onDelete: "cascade" }),
});

export const usersRelations = relations(users, ({ many }) => ({ posts: many(posts) }));
export const postsRelations = relations(posts, ({ one }) => ({
  user: one(users, { fields: [posts.author], references: [users.id] }),
}));
